//go:build system

package etcd_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi"
)

// ended waits until a client knows that a grant is lost.
func ended(t *testing.T, g *lockapi.Grant) {
	t.Helper()
	select {
	case <-g.Context().Done():
	case <-testContext(t).Done():
		t.Fatal("the grant is still valid")
	}
	if cause := context.Cause(g.Context()); !errors.Is(cause, lockapi.ErrLost) {
		t.Errorf("the grant ended because of %v", cause)
	}
}

// If one key is deleted, the client is notified that the dependent grant is lost. Its other grants
// remain.
func TestLossOfOneKey(t *testing.T) {
	s := startServers(t, 1)
	u, ctx := user(t, s.url(), lockapi.Options{TTL: 10 * time.Second}), testContext(t)
	kept, err := u.Mutex("kept").Acquire(ctx)
	require.NoError(t, err)
	both, err := u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b")).Acquire(ctx)
	require.NoError(t, err)
	for _, key := range s.keys() {
		if key[0] == 'b' {
			if _, err := s.client.Delete(ctx, key); err != nil {
				t.Fatal(err)
			}
		}
	}
	ended(t, both)
	_, err = user(t, s.url(), lockapi.Options{}).Mutex("a").Acquire(ctx)
	assert.NoError(t, err, "its other name is not free")
	if !kept.Valid() {
		t.Error("the other grant is lost, too")
	}
}

// A lock lasts as long as its client renews it, and expires soon after the renewals stop.
func TestLeaseExpiry(t *testing.T) {
	s := startServers(t, 1)
	b, ctx := open(t, s.url()), testContext(t)
	const ttl = 10 * time.Second
	c, err := lockapi.New(b, lockapi.Options{TTL: ttl})
	require.NoError(t, err)
	g, err := c.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	// The last renewal came after the lease's original expiry, at most 1.25 TTLs plus a second.
	for later := time.Now().Add(5 * ttl / 2); !g.ValidUntil().After(later); time.Sleep(50 * time.Millisecond) {
		if len(s.keys()) == 0 && g.Valid() {
			t.Fatal("the key has ended before the grant")
		}
		if !g.Valid() {
			t.Fatal("the grant has ended although its client renews it")
		}
	}
	waiting := waits(t, user(t, s.url(), lockapi.Options{}).Mutex("x"))
	if err := b.Close(); err != nil { // as if the process had died
		t.Fatal(err)
	}
	if next, err := waiting.Result(); err != nil || next.Token <= g.Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, g.Token)
	}
	_ = c.Close(ctx)
}

// When the servers are paused, the holder's local lease expires before they can expire the etcd
// lease.
func TestServersPaused(t *testing.T) {
	s, ctx := startServers(t, 3), testContext(t)
	u, other := user(t, s.url(), lockapi.Options{TTL: 3 * time.Second}), user(t, s.url(), lockapi.Options{})
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	waiting := waits(t, other.Mutex("x"))
	for _, m := range s.members {
		_ = m.process.Process.Signal(syscall.SIGSTOP)
	}
	ended(t, g)
	if isOver(waiting) {
		t.Error("two hold the lock")
	}
	for _, m := range s.members {
		_ = m.process.Process.Signal(syscall.SIGCONT)
	}
	if next, err := waiting.Result(); err != nil || next.Token <= g.Token {
		t.Errorf("%+v, %v", next, err)
	}
}

// leader returns the leading member, or nil during an election.
func (s *servers) leader(ctx context.Context) *member {
	for _, m := range s.members {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		r, err := s.client.Status(ctx, m.address)
		cancel()
		if err == nil && r.Leader == r.Header.MemberId {
			return m
		}
	}
	return nil
}

// Leaders are killed and restarted while processes contend for a lock. It never has two holders,
// and its tokens increase.
func TestLeadersAreKilled(t *testing.T) {
	s := startServers(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var holders, cycles atomic.Int64
	var last fsm.Token
	stop := make(chan struct{})
	var all sync.WaitGroup
	for range 4 {
		u := user(t, s.url(), lockapi.Options{})
		all.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				g, err := u.Mutex("x").Acquire(ctx)
				if err != nil {
					t.Errorf("acquire: %v", err)
					return
				}
				if holders.Add(1) != 1 && g.Valid() {
					t.Error("two hold the lock")
				}
				if fsm.Token(g.Token) <= last {
					t.Errorf("token %d after %d", g.Token, last)
				}
				last = fsm.Token(g.Token)
				cycles.Add(1)
				holders.Add(-1)
				if err := g.Release(ctx); err != nil && !errors.Is(err, lockapi.ErrLost) {
					t.Errorf("release: %v", err)
				}
			}
		})
	}
	progress := func() {
		for from := cycles.Load(); cycles.Load() < from+20 && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		}
	}
	for range 3 {
		progress()
		m := s.leader(ctx)
		for ; m == nil && ctx.Err() == nil; m = s.leader(ctx) {
		}
		m.kill()
		progress()
		m.start(t)
	}
	progress()
	close(stop)
	all.Wait()
	if left := s.keys(); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}
