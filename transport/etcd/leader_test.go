package etcd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Without a leader, requests fail so that clients can fail over, and streams that require a leader
// end. Other watches stay open.
func TestWithoutLeader(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	nodes := startNodes(t, 3)
	last := nodes[2]
	ctx := contextOf(t)
	api := pb.NewWatchClient(dial(t, last).ActiveConnection())
	needs, err := api.Watch(clientv3.WithRequireLeader(ctx))
	require.NoError(t, err)
	stays := stream(t, last)
	for _, s := range []pb.Watch_WatchClient{needs, stays} {
		require.NoError(t, s.Send(create(&pb.WatchCreateRequest{Key: []byte("k")})))
		if _, err := s.Recv(); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes[:2] {
		require.NoError(t, n.stop())
	}
	const noLeader = "etcdserver: no leader"
	if _, err := needs.Recv(); status.Convert(err).Message() != noLeader {
		t.Errorf("an open stream: %v", err)
	}
	fresh, err := pb.NewLeaseClient(dial(t, last).ActiveConnection()).LeaseKeepAlive(clientv3.WithRequireLeader(ctx))
	require.NoError(t, err)
	if _, err := fresh.Recv(); status.Convert(err).Message() != noLeader {
		t.Errorf("a new stream: %v", err)
	}
	if _, err := pb.NewKVClient(dial(t, last).ActiveConnection()).Range(ctx,
		&pb.RangeRequest{Key: []byte("k")}); status.Convert(err).Message() != "etcdserver: request timed out" {
		t.Errorf("a read: %v", err)
	}
	if _, err := pb.NewKVClient(dial(t, last).ActiveConnection()).Range(ctx,
		&pb.RangeRequest{Key: []byte("k"), Serializable: true}); err != nil {
		t.Errorf("a read of what this node knows: %v", err)
	}
	require.NoError(t, stays.Send(create(&pb.WatchCreateRequest{Key: []byte("k")})))
	if r, err := stays.Recv(); err != nil || !r.Created {
		t.Errorf("a stream that needs no leader: %v, %v", r, err)
	}
	waitsTogether(t, last)
}

// waitsTogether checks that new watches wait for a leader concurrently. Each can wait half a
// second, so thousands in sequence would take minutes.
func waitsTogether(t *testing.T, n *testNode) {
	t.Helper()
	table := n.server.service.Usage
	const many = 100 // more than one identity can start concurrently
	n.server.startTimeout = time.Hour
	before := table.Total(usage.Watches)
	for range many {
		require.NoError(t, stream(t, n).Send(create(&pb.WatchCreateRequest{Key: []byte("k")})))
	}
	kit.WaitFor(t, "watches that begin", func() bool { return table.Total(usage.Watches) == before+many })
	began := make(chan struct{})
	go func() {
		for range 100 { // some might have been about to wait
			time.Sleep(time.Millisecond)
			gate := &table.Of("127.0.0.1").Opening
			gate.Enter()
			gate.Leave()
		}
		close(began)
	}()
	select {
	case <-began:
	case <-time.After(testTimeout):
		t.Error("no more watches can begin")
	}
}
