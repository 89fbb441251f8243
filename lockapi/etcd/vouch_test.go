package etcd

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// unrenewed keeps a renewal from finding a loss before the call under test does.
var unrenewed = lockapi.Options{TTL: time.Hour}

//fault:etcd-vouches-for-missing-key
func TestReleaseOfDeletedKey(t *testing.T) {
	for name, lock := range map[string]func(*lockapi.Client) storetest.AsyncLock{
		"mutex":  func(c *lockapi.Client) storetest.AsyncLock { return c.Mutex("x") },
		"reader": func(c *lockapi.Client) storetest.AsyncLock { return c.All(lockapi.Shared("x")) },
		"permit": func(c *lockapi.Client) storetest.AsyncLock { return c.All(lockapi.Permits("x", 1, 3)) },
		"set": func(c *lockapi.Client) storetest.AsyncLock {
			return c.All(lockapi.Exclusive("a"), lockapi.Exclusive("x"), lockapi.Exclusive("z"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore()
			b := s.open(t)
			c := join(t, b, unrenewed)
			kept, lost := storetest.Hold(t, c.Mutex("kept")), storetest.Hold(t, lock(c))
			s.deleteRange(b.queueRange("x"))
			next := storetest.Hold(t, s.client(t).Mutex("x"))
			require.ErrorIs(t, lost.Release(t.Context()), lockapi.ErrLost)
			require.NoError(t, next.Release(t.Context()))
			require.NoError(t, kept.Release(t.Context()))
			require.NoError(t, storetest.Hold(t, lock(c)).Release(t.Context()))
		})
	}
}

//fault:etcd-vouches-unread
func TestCallThatDeletesNothingReadsItsKey(t *testing.T) {
	for name, call := range map[string]func(*lockapi.Grant) error{
		"extension":       func(g *lockapi.Grant) error { return g.Extend(t.Context(), time.Hour) },
		"reentry release": func(g *lockapi.Grant) error { return g.Release(t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore()
			b := s.open(t)
			lock := join(t, b, unrenewed).Mutex("x").WithReentrantOwner("owner")
			outer := storetest.Hold(t, lock)
			require.NoError(t, call(storetest.Hold(t, lock)))
			inner := storetest.Hold(t, lock)
			s.deleteRange(b.queueRange("x"))
			require.ErrorIs(t, call(inner), lockapi.ErrLost)
			storetest.AwaitLost(t, outer)
		})
	}
}

// The first attempt deletes the key, and its response is lost.
func TestReleaseAfterUnansweredAttempt(t *testing.T) {
	s := newStore()
	g := storetest.Hold(t, join(t, s.open(t), unrenewed).Mutex("x"))
	var dropped atomic.Bool
	s.mu.Lock()
	s.lost = func(r *transaction) bool {
		if dropped.Swap(true) {
			return false
		}
		_, err := r.Commit()
		return err == nil
	}
	s.mu.Unlock()
	require.NoError(t, g.Release(t.Context()))
}

// One entry ends more keys than etcd deletes at a time.
func TestDeletesAdaptToLowerLimit(t *testing.T) {
	s := newStore()
	var specs []lockapi.LockSpec
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		specs = append(specs, lockapi.Exclusive(name))
	}
	g := storetest.Hold(t, join(t, s.open(t), unrenewed).All(specs...))
	s.mu.Lock()
	s.opsMax = 1
	s.mu.Unlock()
	require.NoError(t, g.Release(t.Context()))
	require.Empty(t, s.find([]byte("a"), []byte("f")))
}

func TestRetryOfFailedReleaseFails(t *testing.T) {
	s := newStore()
	b := s.open(t)
	own := openSession(t, b)
	do := func(c api.Command) api.Result {
		c.Session = own.id
		r, err := b.Do(t.Context(), c)
		require.NoError(t, err)
		return r
	}
	specs := []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}}
	for _, seq := range []api.Seq{1, 3} {
		held := do(api.Command{Op: api.OpAcquire, Seq: seq, Mark: seq, Specs: specs})
		s.deleteRange(b.queueRange("x"))
		for range 2 {
			r := do(api.Command{Op: api.OpRelease, Seq: seq + 1, Mark: seq + 1, Grant: held.Grant})
			require.Equal(t, api.StatusNotHeld, r.Status)
		}
	}
	require.Len(t, own.failed, 1, "an acknowledged response is forgotten")
}
