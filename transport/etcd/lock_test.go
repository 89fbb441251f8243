package etcd

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// lease grants a lease with the given ID.
func (n *webNode) lease(t *testing.T, id int64) {
	t.Helper()
	_, err := n.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 600, ID: id})
	require.NoError(t, err)
}

// A call is a Lock call running in the background.
type call struct {
	t      *testing.T
	cancel func()
	answer chan *lockpb.LockResponse
	err    chan error
}

func (n *webNode) lock(t *testing.T, name string, lease int64) *call {
	ctx, cancel := context.WithCancel(t.Context())
	c := &call{t: t, cancel: cancel, answer: make(chan *lockpb.LockResponse, 1), err: make(chan error, 1)}
	go func() {
		r, err := n.Lock(ctx, &lockpb.LockRequest{Name: []byte(name), Lease: lease})
		if err != nil {
			c.err <- err
			return
		}
		c.answer <- r
	}()
	return c
}

// held waits until the call holds the lock.
func (c *call) held() *lockpb.LockResponse {
	c.t.Helper()
	select {
	case r := <-c.answer:
		return r
	case err := <-c.err:
		c.t.Fatalf("got %v; want the lock", err)
		return nil
	case <-time.After(testTimeout):
		c.t.Fatal("no lock")
		return nil
	}
}

// refused waits until the call fails.
func (c *call) refused() error {
	c.t.Helper()
	select {
	case r := <-c.answer:
		c.t.Fatalf("the lock is acquired: %v", r)
		return nil
	case err := <-c.err:
		return err
	case <-time.After(testTimeout):
		c.t.Fatal("no error")
		return nil
	}
}

// queue returns a queue's keys in order.
func (n *webNode) queue(t *testing.T, name string) (keys []string) {
	t.Helper()
	a, err := n.Range(t.Context(), &pb.RangeRequest{
		Key: []byte(name + "/"), RangeEnd: []byte(name + "0"), SortTarget: pb.RangeRequest_CREATE,
	})
	require.NoError(t, err)
	for _, kv := range a.Kvs {
		keys = append(keys, string(kv.Key))
	}
	return keys
}

// expect fails the test unless a's queue consists of key.
func (n *webNode) expect(t *testing.T, key string) {
	t.Helper()
	if got := n.queue(t, "a"); !slices.Equal(got, []string{key}) {
		t.Errorf("the queue is %q, not %s", got, key)
	}
}

func (n *webNode) leases(t *testing.T) int {
	t.Helper()
	view, err := n.node.ReadKeyspace(t.Context(), false)
	require.NoError(t, err)
	return len(view.Leases())
}

func (n *webNode) unlock(t *testing.T, key string) {
	t.Helper()
	_, err := n.Unlock(t.Context(), &lockpb.UnlockRequest{Key: []byte(key)})
	require.NoError(t, err)
}

// Lock service callers and native clients share one queue, and their tokens increase.
func TestLockIsOneQueue(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	first := n.lock(t, "a", 1).held()
	native := make(chan api.Result, 1)
	go func() {
		r, err := n.service.Agent.Acquire(t.Context(), agent.Request{
			Specs: []api.LockSpec{backend.Exclusive("a")}, Wait: time.Minute, MaxHold: time.Minute,
		})
		assert.NoError(t, err)
		native <- r
	}()
	kit.WaitFor(t, "such queue", func() bool { return len(n.queue(t, "a")) == 2 })
	third := n.lock(t, "a", 2)
	kit.WaitFor(t, "such queue", func() bool { return len(n.queue(t, "a")) == 3 })
	n.unlock(t, "a/1")
	second := <-native
	select {
	case <-third.answer:
		t.Fatal("two have the lock")
	default:
	}
	_, err := n.service.Agent.Release(t.Context(), agent.Beneficiary{}, "a", second.Grant)
	require.NoError(t, err)
	last := third.held()
	if a, b, c := uint64(first.Header.Revision), uint64(second.Token), uint64(last.Header.Revision); a >= b || b >= c {
		t.Errorf("tokens %d, %d, %d", a, b, c)
	}
}

// A caller that disconnects leaves behind neither its queue entry nor the lease granted for it.
func TestLockCallerDisconnects(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.lock(t, "a", 1).held()
	second, third := n.lock(t, "a", 2), n.lock(t, "a", 0)
	kit.WaitFor(t, "such queue", func() bool { return len(n.queue(t, "a")) == 3 })
	second.cancel()
	third.cancel()
	for _, c := range []*call{second, third} {
		if err := c.refused(); status.Code(err) != codes.Canceled {
			t.Errorf("got %v; want Canceled", err)
		}
	}
	if got := n.queue(t, "a"); !slices.Equal(got, []string{"a/1"}) || n.leases(t) != 2 {
		t.Errorf("%q, and %d leases", got, n.leases(t))
	}
}

// A wait ends with its lease. etcd would keep waiting.
func TestLockWithoutItsLease(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.lock(t, "a", 1).held()
	second := n.lock(t, "a", 2)
	kit.WaitFor(t, "such queue", func() bool { return slices.Equal(n.queue(t, "a"), []string{"a/1", "a/2"}) })
	_, err := n.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 2})
	require.NoError(t, err)
	if err := second.refused(); status.Code(err) != codes.Unknown ||
		status.Convert(err).Message() != rpctypes.ErrLeaseNotFound.Error() {
		t.Errorf("got %v; want etcd's error for a missing lease", err)
	}
}

// A waiter's entry is deleted and recreated behind another client's. The wait fails, because that
// client holds the lock.
func TestLockAfterEntryIsLost(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	for id := range int64(3) {
		n.lease(t, id+1)
	}
	n.lock(t, "a", 1).held()
	lost := &queueEntry{below: queueOf("a"), lease: 2}
	require.NoError(t, n.enter(t.Context(), lost, ""))
	n.unlock(t, "a/2")
	between := n.lock(t, "a", 3)
	kit.WaitFor(t, "such queue", func() bool { return slices.Equal(n.queue(t, "a"), []string{"a/1", "a/3"}) })
	require.NoError(t, n.enter(t.Context(), &queueEntry{below: queueOf("a"), lease: 2}, ""))
	n.unlock(t, "a/1")
	between.held()
	assert.ErrorIs(t, n.awaitTurn(t.Context(), lost), rpctypes.ErrGRPCLeaseNotFound, "two have the lock")
}

// A caller can retry after a broken connection, or call two nodes concurrently. Its calls share one
// entry, which survives the end of any one call and is never taken from the holder.
func TestLockDuplicateCalls(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.lock(t, "a", 1).held()
	broken := n.lock(t, "a", 2)
	kit.WaitFor(t, "such queue", func() bool { return slices.Equal(n.queue(t, "a"), []string{"a/1", "a/2"}) })
	again := n.lock(t, "a", 2)
	kit.WaitFor(t, "such queue", func() bool {
		a, err := n.Range(t.Context(), &pb.RangeRequest{Key: []byte("a/2")})
		return err == nil && a.Kvs[0].Version == 2
	})
	broken.cancel()
	if err := broken.refused(); status.Code(err) != codes.Canceled {
		t.Errorf("got %v; want Canceled", err)
	}
	kit.WaitFor(t, "such queue", func() bool { return slices.Equal(n.queue(t, "a"), []string{"a/1", "a/2"}) })
	n.unlock(t, "a/1")
	again.held()

	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := n.Lock(gone, &lockpb.LockRequest{Name: []byte("a"), Lease: 2}); status.Code(err) != codes.Canceled {
		t.Errorf("got %v; want Canceled", err)
	}
	n.expect(t, "a/2")
}

// One of several calls ends just before it notices its turn, when another of them already holds the
// lock.
func TestLockDuplicateCallEndsAtItsTurn(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.lock(t, "a", 1).held()
	first := n.lock(t, "a", 2)
	kit.WaitFor(t, "such queue", func() bool { return slices.Equal(n.queue(t, "a"), []string{"a/1", "a/2"}) })
	second := &queueEntry{below: queueOf("a"), lease: 2}
	require.NoError(t, n.enter(t.Context(), second, ""))
	n.unlock(t, "a/1")
	first.held()
	n.abandon(second)
	n.expect(t, "a/2")
}

// All of a caller's calls end without the lock. An entry that stayed would hold it without the
// caller's knowledge, for as long as the lease is renewed.
func TestLockDuplicateCallsAllEnd(t *testing.T) {
	t.Parallel()
	for name, released := range map[string]bool{"while waiting": false, "at their turn": true} {
		t.Run(name, func(t *testing.T) {
			n := startWeb(t)
			n.lease(t, 1)
			n.lease(t, 2)
			n.lock(t, "a", 1).held()
			first, retry := n.entered(t, 2), n.entered(t, 2)
			if released {
				n.unlock(t, "a/1")
			}
			n.abandon(first)
			n.abandon(retry)
			assert.NotContains(t, n.queue(t, "a"), "a/2")
		})
	}
}

// entered returns a call that has put its key in a's queue.
func (n *webNode) entered(t *testing.T, lease keyspace.LeaseID) *queueEntry {
	t.Helper()
	p := &queueEntry{below: queueOf("a"), lease: lease}
	require.NoError(t, n.enter(t.Context(), p, ""))
	return p
}

// A holder calls again, and that call ends.
func TestLockDuplicateCallOfHolderEnds(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lock(t, "a", 1).held()
	n.abandon(n.entered(t, 1))
	n.expect(t, "a/1")
}

// An earlier call has seen its turn, but the latest call ends before it can claim the lock.
func TestLockClaimAfterEntryIsLost(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.lock(t, "a", 1).held()
	first, retry := n.entered(t, 2), n.entered(t, 2)
	n.unlock(t, "a/1")
	n.abandon(retry)
	n.lock(t, "a", 1).held()
	n.entered(t, 2)
	assert.ErrorIs(t, n.claim(t.Context(), first), rpctypes.ErrGRPCLeaseNotFound, "two have the lock")
}

// A closing server removes its waiters' entries while it still can.
func TestLockAtShutdown(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.lock(t, "a", 1).held()
	second := n.lock(t, "a", 2)
	kit.WaitFor(t, "such queue", func() bool { return slices.Equal(n.queue(t, "a"), []string{"a/1", "a/2"}) })
	n.Close(t.Context())
	if err := second.refused(); status.Code(err) != codes.Unavailable {
		t.Errorf("got %v; want Unavailable", err)
	}
	n.expect(t, "a/1")
	if err := n.lock(t, "a", 2).refused(); status.Code(err) != codes.Unavailable {
		t.Errorf("got %v; want Unavailable", err)
	}
}
