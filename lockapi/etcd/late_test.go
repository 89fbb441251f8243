package etcd

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// Two processes share one lock. This is a sanity check of the fake store.
func TestProcessesTakeTurns(t *testing.T) {
	s := newStore()
	first, second := s.client(t), s.client(t)
	held, err := first.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	if _, err := second.Mutex("x").TryAcquire(t.Context()); err == nil {
		t.Error("both have it")
	}
	waiting := second.Mutex("x").AcquireAsync(t.Context())
	assert.NoError(t, held.Release(t.Context()))
	next, err := waiting.Result()
	if err != nil || next.Token <= held.Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, held.Token)
	}
}

// An acquire's response is lost, so it is retried, and the lock is released. Then the first attempt
// arrives. It must not leave an orphaned key.
func TestLateTransaction(t *testing.T) {
	s := newStore()
	c := s.client(t)
	_, err := c.Mutex("other").Acquire(t.Context())
	require.NoError(t, err)
	var late *transaction
	s.mu.Lock()
	s.lost = func(t *transaction) bool {
		if late != nil {
			return false
		}
		late = t
		return true
	}
	s.mu.Unlock()
	g, err := c.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	assert.NoError(t, g.Release(t.Context()))
	late.ctx = t.Context() // still in flight, although abandoned
	if r, err := late.Commit(); err != nil || r.Succeeded {
		t.Errorf("got %+v, %v; want a transaction that fails its condition", r, err)
	}
	if r, _ := s.Get(t.Context(), "x/", clientv3.WithPrefix()); r.Count > 0 {
		t.Errorf("the lock is held by %s", r.Kvs[0].Key)
	}
}

// A response from etcd predates another process's key that this process has since seen. The key
// stays in the queue until a later response omits it.
func TestStaleResponse(t *testing.T) {
	b := newStore().open(t)
	b.mu.Lock()
	defer b.mu.Unlock()
	theirs := &mvccpb.KeyValue{Key: []byte("x/1"), CreateRevision: 10}
	for _, step := range []struct {
		revision int64
		places   []*mvccpb.KeyValue
		others   int
	}{
		{10, []*mvccpb.KeyValue{theirs}, 1},
		{9, nil, 1},
		{11, nil, 0},
	} {
		require.NoError(t, b.compare(&queueAt{name: "x", revision: step.revision, keys: step.places}, 100, true))
		if others := len(b.nameOf("x").others); others != step.others {
			t.Errorf("after the answer of revision %d, %d others are in the queue", step.revision, others)
		}
	}
}

// openSession opens a session and returns the backend's state for it.
func openSession(t *testing.T, b *Backend) *session {
	t.Helper()
	r, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: 60 * api.Second,
	})
	if err != nil || r.Status != api.StatusOK {
		t.Fatalf("got %+v, %v; want StatusOK", r, err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sessions[r.Session]
}

// A renewal does not count if a new leader is elected during it, because that leader may have
// started its countdown earlier.
func TestRenewalDuringAnElection(t *testing.T) {
	s := newStore()
	b := s.open(t)
	own := openSession(t, b)
	if left, err := b.keepAlive(t.Context(), own.id); err != nil || left < own.ttl {
		t.Errorf("got %v, %v; want the whole TTL", left, err)
	}
	s.mu.Lock()
	s.renewed = func() { s.term++ }
	s.mu.Unlock()
	if left, err := b.keepAlive(t.Context(), own.id); err == nil {
		t.Errorf("the client believes in its locks for %v", left)
	}
}

// A waiter's key is deleted. The next renewal detects that and ends the session, because other
// waiters may have overtaken it.
func TestWaiterKeyDeleted(t *testing.T) {
	s := newStore()
	_, err := s.client(t).Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	b := s.open(t)
	own := openSession(t, b)
	r, err := b.Do(t.Context(), api.Command{
		Op: api.OpAcquire, Session: own.id, Seq: 1, Mark: 1, Owner: "o",
		Specs: []api.LockSpec{backend.Exclusive("x")}, Wait: api.Forever,
	})
	if err != nil || r.Status != api.StatusQueued {
		t.Fatalf("got %+v, %v; want StatusQueued", r, err)
	}
	queue, _ := s.Get(t.Context(), "x/", clientv3.WithPrefix())
	s.mu.Lock()
	s.revision++
	s.delete(string(queue.Kvs[1].Key))
	s.mu.Unlock()
	require.NoError(t, b.verify(own))
	b.mu.Lock()
	defer b.mu.Unlock()
	if !own.over {
		t.Error("it waits on for its turn")
	}
}

// A lease is renewed immediately, but the response is slow. Its TTL counts from the request.
func TestLeaseLivesFromTheRequest(t *testing.T) {
	s := newStore()
	b := s.open(t)
	var now atomic.Int64
	b.now = func() time.Duration { return time.Duration(now.Load()) }
	own := openSession(t, b)
	now.Store(int64(time.Hour))
	s.mu.Lock()
	s.renewed = func() { now.Add(int64(time.Minute)) }
	s.mu.Unlock()
	err := b.renew(own)
	b.mu.Lock()
	defer b.mu.Unlock()
	if own.renewed != time.Hour || err != nil {
		t.Errorf("a lease that was renewed after %v counts from %v: %v", time.Hour, own.renewed, err)
	}
}

// A command gets a response without a renewal, and then etcd is unreachable. The local lease ends
// before etcd's, even if the client's clock counts only nine tenths of the server's. Yet a busy
// session needs no more than five renewals per TTL.
func TestFreshLeaseOutlastsASlowClock(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 4 * time.Second, time.Minute} {
		s := &session{ttl: ttl, life: ttl + spare(ttl)}
		require.True(t, s.Fresh(ttl/5), "the lease is renewed too often")
		for now := time.Duration(0); s.Fresh(now); now += ttl / 1000 {
			if ends := (now + ttl - lease.Margin(ttl)) * 10 / 9; ends > s.life {
				t.Fatalf("after a response at %v, the local lease ends at %v, etcd's at %v", now, ends, s.life)
			}
		}
	}
}

// A session's lease is fresh when a command starts, and the process is paused before the response.
// The local lease must not count from the end of the pause.
func TestPauseBeforeResponse(t *testing.T) {
	b := newStore().open(t)
	own := openSession(t, b)
	require.NoError(t, b.lockFresh(t.Context(), own.id))
	defer b.mu.Unlock()
	checked := b.machine.Now()
	time.Sleep(10 * time.Millisecond)
	if r := b.apply(nil, api.Command{Op: api.OpRenew, Session: own.id, Seq: 1}); r.At != checked {
		t.Errorf("%v, as of %v after the check", r.Status, r.At.Sub(checked))
	}
}
