package etcd

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A leaderless node calls outage before it sends its first request.
type leaderless struct {
	noExpiry
	outage func()
}

func (n *leaderless) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpKeyspace && n.outage != nil {
		n.outage()
		n.outage = nil
		if client := caller.Of(ctx); client != nil && !client.Wants(c.Op, caller.Unsent) {
			return api.Result{}, errors.Join(backend.ErrUnavailable, caller.ErrGone)
		}
	}
	return n.Node.Do(ctx, c)
}

// A lateReader calls outage before each read.
type lateReader struct {
	serving.Keyspace
	outage func()
}

func (n lateReader) ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error) {
	n.outage()
	return n.Keyspace.ReadKeyspace(ctx, stale)
}

func serveAfter(t *testing.T, n *testNode, outage func()) *server {
	b := &leaderless{noExpiry{n.Serving()}, outage}
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = svc.Close(contextOf(t)) })
	return newServer(svc, n.Serving(), nil)
}

// A delete that waited for a leader executes, unless its key was written after a possible retry.
//
//fault:overdue-nested-transaction-runs
func TestOverdueDeleteSparesTheNextHold(t *testing.T) {
	t.Parallel()
	remove := []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("k")}}},
	}
	mine := &pb.Compare{Key: []byte("k"), Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte("me")}}
	ifMine := &pb.TxnRequest{Compare: []*pb.Compare{mine}, Success: remove}
	for name, r := range map[string]*pb.TxnRequest{
		"unconditional":            {Success: remove},
		"if another key is absent": {Compare: []*pb.Compare{{Key: []byte("other")}}, Success: remove},
		"nested":                   {Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: ifMine}}}},
	} {
		t.Run(name, func(t *testing.T) { deleteAfterAnOutage(t, r) })
	}
}

// deleteAfterAnOutage runs a transaction that deletes the key k, without and with a newer hold.
func deleteAfterAnOutage(t *testing.T, r *pb.TxnRequest) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	c := dial(t, n)
	for _, again := range []bool{false, true} {
		put, err := c.Put(contextOf(t), "k", "me")
		require.NoError(t, err)
		kit.WaitFor(t, "a sample", func() bool {
			return n.Serving().LastTokenAt(time.Now()) >= api.Token(put.Header.Revision)
		})
		outage := sync.OnceFunc(func() {
			time.Sleep(caller.RetryAfter)
			if again {
				_, err := c.Put(contextOf(t), "k", "me")
				require.NoError(t, err)
			}
		})
		s := serveAfter(t, n, outage)
		s.node = lateReader{s.node, outage}
		ctx, replied := s.service.Arrived(contextOf(t))
		_, failure := s.Txn(ctx, r)
		replied()
		got, err := c.Get(contextOf(t), "k")
		require.NoError(t, err)
		if (got.Count == 1) != again || (failure != nil) != again {
			t.Errorf("locked again: %v, but %d keys remain, with the error %v", again, got.Count, failure)
		}
	}
}

// A Lock or Campaign that is canceled while there is no leader never enters the queue.
func TestCanceledLockIsNotSent(t *testing.T) {
	t.Parallel()
	n := startConsecutive(t)
	c := dial(t, n)
	lease, err := c.Grant(contextOf(t), 600)
	require.NoError(t, err)
	before, err := c.Get(contextOf(t), "k")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(contextOf(t))
	_, failure := serveAfter(t, n, cancel).enqueue(ctx, "k", "", int64(lease.ID))
	after, err := c.Get(contextOf(t), "k")
	require.NoError(t, err)
	if failure == nil || after.Header.Revision != before.Header.Revision {
		t.Errorf("the revision went from %d to %d: %v", before.Header.Revision, after.Header.Revision, failure)
	}
}
