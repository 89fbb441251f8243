package etcd

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A rejected request has no effect, and gets etcd's code and message or one that names the limit.
func TestRefusals(t *testing.T) {
	t.Parallel()
	c := dial(t, startNodes(t, 1)[0])
	kv, ctx := pb.NewKVClient(c.ActiveConnection()), contextOf(t)
	long, key := make([]byte, keyspace.ValueSizeMax+1), []byte("k")
	put := func(key []byte) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	}
	drop := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}
	within := func(ops ...*pb.RequestOp) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: ops}}}
	}
	many := make([]*pb.RequestOp, keyspace.OpsMax+1)
	for i := range many {
		many[i] = put(fmt.Append(nil, i))
	}
	var large []*pb.RequestOp
	for i := range 10 {
		large = append(large,
			&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: fmt.Append(nil, i),
				Value: long[1:]}}})
	}
	txn := func(r *pb.TxnRequest) error { _, err := kv.Txn(ctx, r); return err }
	ranged := func(r *pb.RangeRequest) error { _, err := kv.Range(ctx, r); return err }
	for _, r := range []struct {
		what, text string
		code       codes.Code
		err        error
	}{
		{"no key", "etcdserver: key is not provided", codes.InvalidArgument, ranged(&pb.RangeRequest{})},
		{"a long key", "lockd: keys are limited to 1024 bytes", codes.InvalidArgument,
			txn(&pb.TxnRequest{Success: []*pb.RequestOp{put(long)}})},
		{"a long end", "lockd: keys are limited to 1024 bytes", codes.InvalidArgument,
			ranged(&pb.RangeRequest{Key: key, RangeEnd: long})},
		{"a long value", "lockd: values are limited to 16384 bytes", codes.InvalidArgument, func() error {
			_, err := kv.Put(ctx, &pb.PutRequest{Key: key, Value: long})
			return err
		}()},
		{"a large request", "etcdserver: request is too large", codes.InvalidArgument, txn(&pb.TxnRequest{Success: large})},
		{"an unknown order", "etcdserver: invalid sort option", codes.InvalidArgument,
			ranged(&pb.RangeRequest{Key: key, SortOrder: 256})},
		{"an unknown comparison", "lockd: unknown comparison target or result", codes.InvalidArgument,
			txn(&pb.TxnRequest{Compare: []*pb.Compare{{Key: key, Target: 256}}})},
		{"many operations", "etcdserver: too many operations in txn request", codes.InvalidArgument,
			txn(&pb.TxnRequest{Success: many})},
		{"a key put twice", "etcdserver: duplicate key given in txn request", codes.InvalidArgument,
			txn(&pb.TxnRequest{Success: []*pb.RequestOp{put(key), put(key)}})},
		{"the same in the other branch", "etcdserver: duplicate key given in txn request", codes.InvalidArgument,
			txn(&pb.TxnRequest{Failure: []*pb.RequestOp{drop, put(key)}})},
		{"a key deleted twice", "", codes.OK, txn(&pb.TxnRequest{Success: []*pb.RequestOp{drop, drop}})},
		{"an operation of no kind", "lockd: unknown operation in transaction", codes.InvalidArgument,
			txn(&pb.TxnRequest{Success: []*pb.RequestOp{{}}})},
		{"a transaction in another one that compares a range", "lockd: nested transactions can compare only single keys",
			codes.Unimplemented,
			txn(&pb.TxnRequest{Compare: []*pb.Compare{{Key: key, RangeEnd: []byte("l")}}, Success: []*pb.RequestOp{within()}})},
		{"a key put twice in a transaction in another one", "etcdserver: duplicate key given in txn request",
			codes.InvalidArgument,
			txn(&pb.TxnRequest{Failure: []*pb.RequestOp{within(put(key), put(key))}})},
		{"a key put by a transaction and by one in it", "etcdserver: duplicate key given in txn request",
			codes.InvalidArgument,
			txn(&pb.TxnRequest{Success: []*pb.RequestOp{put(key), within(put(key))}})},
		{"a compaction", "lockd: Compact is not supported: only keys, leases, watches, locks and elections are",
			codes.Unimplemented, func() error { _, err := kv.Compact(ctx, &pb.CompactionRequest{}); return err }()},
		{"a missing lease", "etcdserver: requested lease not found", codes.NotFound, func() error {
			_, err := kv.Put(ctx, &pb.PutRequest{Key: key, Lease: 99})
			return err
		}()},
	} {
		if s := status.Convert(r.err); s.Code() != r.code || s.Message() != r.text {
			t.Errorf("%s: got %v; want %v with %q", r.what, r.err, r.code, r.text)
		}
	}
	if r, err := c.Get(ctx, "", clientv3.WithPrefix()); err != nil || r.Count != 0 {
		t.Errorf("got %v, %v; want no keys", r, err)
	}
}

// A client that does not read its watch delays no other client, and gets everything once it reads.
func TestWatcherThatDoesNotRead(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	slow := stream(t, node)
	require.NoError(t, slow.Send(create(&pb.WatchCreateRequest{Key: []byte("k")})))
	_, err := slow.Recv()
	require.NoError(t, err)
	c := dial(t, node)
	seen := c.Watch(contextOf(t), "k", clientv3.WithCreatedNotify())
	<-seen
	const writes = 400 // more than a connection buffers
	value := strings.Repeat("v", keyspace.ValueSizeMax)
	for range writes {
		put(t, c, "k", value)
	}
	changes(t, seen, writes)
	for n := 0; n < writes; {
		r, err := slow.Recv()
		require.NoError(t, err)
		n += len(r.Events)
	}
}

// With many streams per connection and many watches per stream, each change reaches the right
// watches.
func TestManyWatches(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	c := dial(t, node)
	const streams, watches = 300, 3000
	ctx, stop := context.WithCancel(contextOf(t))
	for range streams { // and are left open
		s, err := pb.NewWatchClient(c.ActiveConnection()).Watch(ctx)
		require.NoError(t, err)
		require.NoError(t, s.Send(create(&pb.WatchCreateRequest{Key: []byte("other")})))
	}
	s := stream(t, node)
	for i := range watches {
		require.NoError(t, s.Send(create(&pb.WatchCreateRequest{Key: fmt.Append(nil, "k", i)})))
		if r, err := s.Recv(); err != nil || r.WatchId != int64(i) {
			t.Fatalf("got %v, %v; want watch %d", r, err, i)
		}
	}
	kit.WaitFor(t, "watches of all streams", func() bool { return node.server.Watches() == streams+watches })
	for _, i := range []int64{0, watches / 2, watches - 1} {
		put(t, c, fmt.Sprint("k", i), "v")
		if r, err := s.Recv(); err != nil || r.WatchId != i || len(r.Events) != 1 {
			t.Errorf("got %v, %v; want one event for watch %d", r, err, i)
		}
	}
	stop()
	kit.WaitFor(t, "end of the other watches", func() bool { return node.server.Watches() == watches })
}

// Watches never crowd out renewals.
func TestStreamsForRenewals(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	c := dial(t, node)
	lease, err := c.Grant(contextOf(t), 60)
	require.NoError(t, err)
	account := node.server.service.Usage.Of("127.0.0.1")
	for account.Take(usage.Requests, 1, usage.Ordinary) == nil {
	}
	if r, err := stream(t, node).Recv(); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("got %v, %v; want ResourceExhausted", r, err)
	}
	_, err = c.KeepAliveOnce(contextOf(t), lease.ID)
	assert.NoError(t, err)
}
