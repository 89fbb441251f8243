package etcd

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/serving"
)

// keep moves a leader key to a new lease as Patroni does, creating it unless another server holds
// it.
func keep(ctx context.Context, t *testing.T, c *clientv3.Client, key, me string) (leads bool) {
	t.Helper()
	lease, err := c.Grant(ctx, 60)
	require.NoError(t, err)
	put := clientv3.OpPut(key, me, clientv3.WithLease(lease.ID))
	r, err := c.Txn(ctx).If(clientv3.Compare(clientv3.Value(key), "=", me)).Then(put).
		Else(clientv3.OpTxn([]clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(key), "=", 0)}, []clientv3.Op{put},
			nil)).Commit()
	require.NoError(t, err)
	return r.Succeeded || r.Responses[0].GetResponseTxn().Succeeded
}

func TestNestedTransaction(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	c, ctx := dial(t, node), contextOf(t)
	for i, step := range []struct {
		who  string
		want bool
	}{{"a", true}, {"b", false}, {"a", true}, {"b", false}} {
		if got := keep(ctx, t, c, "leader", step.who); got != step.want {
			t.Errorf("step %d: %s leads: %v", i, step.who, got)
		}
	}
	own := native(t, node)
	if _, err := own.Mutex("leader").TryAcquire(ctx); err == nil {
		t.Error("a client of lockd has the lock at the same time")
	}
	_, err := own.Mutex("other").Acquire(ctx)
	require.NoError(t, err)
	if keep(ctx, t, c, "other", "a") {
		t.Error("a client of lockd has the lock, for which there is no key, and another one leads")
	}
}

// A racingNode changes a key after each of the first few reads.
type racingNode struct {
	serving.Keyspace
	changes []func()
}

func (h *racingNode) ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error) {
	view, err := h.Keyspace.ReadKeyspace(ctx, stale)
	if len(h.changes) > 0 {
		h.changes[0]()
		h.changes = h.changes[1:]
	}
	return view, err
}

func TestNestedTransactionIsOneStep(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	c, ctx := dial(t, node), contextOf(t)
	put := func(value string) func() {
		return func() {
			if _, err := c.Put(ctx, "leader", value); err != nil {
				t.Error(err)
			}
		}
	}
	node.server.node = &racingNode{node.server.node, []func(){put("b"), put("a"), put("b")}}
	if keep(ctx, t, c, "leader", "a") {
		t.Error("a leads, by what was so a moment ago")
	}
	if r, err := c.Get(ctx, "leader"); err != nil || string(r.Kvs[0].Value) != "b" {
		t.Errorf("got %v, %v; want the value b", r, err)
	}
}

func TestNestedResponses(t *testing.T) {
	withFakeNode(t, func(t *testing.T, _ *fakeNode, s *server) {
		get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k")}}}
		bothAbsent := []*pb.Compare{{Key: []byte("k")}, {Key: []byte("absent")}}
		inner := &pb.TxnRequest{Compare: bothAbsent, Failure: []*pb.RequestOp{get}}
		r, err := s.Txn(t.Context(), &pb.TxnRequest{
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}}, get},
		})
		require.NoError(t, err)
		wantMessage(t, r.Header, s.header(1))
		assert.EqualValues(t, 1, r.Responses[1].GetResponseRange().GetCount())
		wantMessage(t, r.Responses[0].GetResponseTxn(),
			&pb.TxnResponse{Header: &pb.ResponseHeader{}, Responses: r.Responses[1:]})
	})
}
