package session_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

const recallTimeout = time.Duration(api.RecallTimeout)

// A cacheWorld has a client that caches "x", and another that does not.
type cacheWorld struct {
	*sessiontest.World
	client, other *lockapi.Client
	line          *sessiontest.Line
	cached, plain *lockapi.Mutex
}

func inCacheWorld(t *testing.T, f func(t *testing.T, w cacheWorld)) {
	t.Helper()
	sessiontest.InWorld(t, func(t *testing.T, world *sessiontest.World) {
		w := cacheWorld{World: world}
		time.Sleep(time.Second) // tokens accrue with machine time
		w.client, w.line = w.Client(lockapi.Options{TTL: time.Minute})
		w.other, _ = w.Client(lockapi.Options{TTL: time.Minute})
		w.cached, w.plain = w.client.Mutex("x").WithCache(time.Hour), w.other.Mutex("x")
		f(t, w)
	})
}

// cycle acquires and releases m n times, and returns the last token.
func (w cacheWorld) cycle(m *lockapi.Mutex, n int) (last lockapi.Token) {
	w.T.Helper()
	for range n {
		g := w.Acquire(m)
		if g.Token <= last {
			w.T.Fatalf("token %d after %d", g.Token, last)
		}
		last = g.Token
		w.Release(g)
	}
	return last
}

func (w cacheWorld) wantSent(op api.Op, want int) {
	w.T.Helper()
	synctest.Wait()
	if got := len(w.line.Sent(op)); got != want {
		w.T.Fatalf("sent %s %d times, want %d", op, got, want)
	}
}

func isClosed(c <-chan struct{}) bool {
	synctest.Wait()
	select {
	case <-c:
		return true
	default:
		return false
	}
}

//fault:local-token-repeated
//fault:block-not-reserved
func TestLocalHoldsHaveIncreasingTokens(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.cycle(w.cached, 15)
		w.wantSent(api.OpAcquire, 1)
		w.wantSent(api.OpRelease, 0)
		last := w.cycle(w.cached, 1+64+256+1000)
		w.wantSent(api.OpAcquire, 4) // blocks of 16, 64, 256 and 1,024
		if got := w.client.CacheStats(); got != (lockapi.CacheStats{Cached: 1, LocalAcquires: 15 + 63 + 255 + 999}) {
			t.Errorf("got %+v; want one cached lock, and every local acquire counted", got)
		}
		if g := w.Acquire(w.plain); g.Token <= last {
			t.Errorf("the next holder has token %d after %d", g.Token, last)
		}
	})
}

//fault:recall-ignored
//fault:recall-not-sent
//fault:try-ignores-cache
func TestUnusedLockIsReturnedWhenWanted(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		for _, acquire := range []sessiontest.Acquiring{w.plain.Acquire, w.plain.TryAcquire} {
			w.cycle(w.cached, 10)
			began := time.Now()
			w.Release(w.Take(acquire))
			if waited := time.Since(began); waited > 0 {
				t.Errorf("waited %v", waited)
			}
		}
		w.wantSent(api.OpKeep, 0)
	})
}

func TestLockInUseIsReturnedAtItsRelease(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.cycle(w.cached, 3)
		g := w.Acquire(w.cached)
		require.False(t, isClosed(g.Wanted()), "wanted without a waiter")
		began := time.Now()
		_, err := w.plain.TryAcquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		require.Zero(t, time.Since(began), "the response was put off")
		require.True(t, isClosed(g.Wanted()), "not wanted after a try")
		if h := w.Show("x").Holders[0]; h.Cached || h.Token != api.Token(g.Token) {
			t.Errorf("the service shows %+v for token %d", h, g.Token)
		}
		next := w.Taking(w.plain.Acquire)
		time.Sleep(10 * recallTimeout)
		require.True(t, g.Valid(), "the hold did not outlast the recall's deadline")
		require.Empty(t, next, "the hold did not outlast the recall's deadline")
		w.Release(g)
		again := w.Taking(w.cached.Acquire) // behind the waiter
		w.Release(<-next)
		w.Release(<-again)
	})
}

func TestOnlyALongerHoldRespondsToAWaiterWithAKeep(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		for keeps, held := range []time.Duration{99 * time.Millisecond, 2 * recallTimeout} {
			w.cycle(w.cached, 3)
			g := w.Acquire(w.cached)
			next := w.Taking(w.plain.Acquire)
			time.Sleep(min(held, 101*time.Millisecond))
			w.wantSent(api.OpKeep, keeps)
			time.Sleep(held - min(held, 101*time.Millisecond))
			w.Release(g)
			w.Release(<-next)
		}
	})
}

func TestGoroutinesOfOneClientExcludeEachOther(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		g := w.Acquire(w.cached)
		_, err := w.cached.TryAcquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		next := w.Taking(w.cached.Acquire)
		require.Empty(t, next, "two holders")
		w.Release(g)
		w.Release(<-next)
	})
}

func TestReadersEachCacheAGrant(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		rw := w.client.RWMutex("x").WithCache(time.Hour)
		for range 5 {
			first, second := w.Take(rw.RAcquire), w.Take(rw.RAcquire)
			require.NotEqual(t, second.Token, first.Token, "readers share a token")
			w.Release(first)
			w.Release(second)
		}
		w.wantSent(api.OpAcquire, 2)
		writer := w.Take(rw.TryAcquire) // recalls its own client's readers
		require.EqualValues(t, 1, w.Show("x").Holds, "a writer next to readers")
		w.Release(writer)
		time.Sleep(time.Second) // the pause after a try
		w.Release(w.Take(rw.Acquire))
		require.EqualValues(t, 1, w.Show("x").Cached, "the writer's grant is not cached")
		w.Take(rw.RAcquire)
		require.Equal(t, api.Shared, w.Show("x").Holders[0].Mode, "a reader reused the writer's grant")
	})
}

func TestEarlierHoldCannotAffectTheNext(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		old := w.Acquire(w.cached)
		ctx, token := kit.GrantContext(old), old.Token
		w.Release(old)
		require.ErrorIs(t, context.Cause(ctx), context.Canceled)
		g := w.Acquire(w.cached)
		require.NoError(t, old.Release(w.Ctx))
		require.ErrorIs(t, old.Store(w.Ctx, "late"), lockapi.ErrNotHeld)
		require.ErrorIs(t, old.Extend(w.Ctx, time.Hour), lockapi.ErrNotHeld)
		_, err := old.Downgrade(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrNotHeld)
		_, err = old.Upgrade(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrNotHeld)
		require.False(t, old.Valid(), "the earlier hold has changed")
		require.True(t, old.ValidUntil().IsZero(), "the earlier hold has changed")
		require.Error(t, kit.GrantContext(old).Err(), "the earlier hold has changed")
		require.Empty(t, old.Chain(), "the earlier hold has changed")
		require.Equal(t, token, old.TokenOf("x"), "the earlier hold has changed")
		require.Equal(t, token, old.Held()[0].Token, "the earlier hold has changed")
		require.True(t, g.Valid(), "the current hold has ended")
		require.NoError(t, kit.GrantContext(g).Err())
		w.wantSent(api.OpAcquire, 1)
	})
}

//fault:ended-hold-encloses
func TestOnlyTheCurrentHoldEncloses(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		old := w.Acquire(w.cached)
		stale := context.WithoutCancel(kit.GrantContext(old))
		w.Release(old)
		g := w.Acquire(w.cached)
		require.ErrorIs(t, w.client.StoreWithin(stale, "x", "late"), lockapi.ErrNotHeld)
		_, err := w.other.Mutex("x").Acquire(kit.GrantContext(g))
		require.ErrorIs(t, err, lockapi.ErrDeadlock)
		chain := lockapi.Within(w.Ctx, g.Chain())
		w.Release(g)
		w.Acquire(w.cached)
		require.ErrorIs(t, w.other.StoreWithin(chain, "x", "late"), lockapi.ErrNotHeld)
	})
}

func TestStoreAndConversionsUseTheHoldsToken(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.cycle(w.cached, 3)
		g := w.Acquire(w.cached)
		require.NoError(t, g.Store(w.Ctx, "v"))
		require.Equal(t, api.Token(g.Token), w.Show("x").Stored.Token, "the value has another token")
		w.Release(g)
		w.WantIdle("x")

		w.cycle(w.cached, 3)
		g = w.Acquire(w.cached)
		reader := w.Take(g.Downgrade)
		require.Equal(t, g.Token, reader.Token, "the downgrade changed the token")
		require.False(t, g.Valid(), "the downgrade changed the token")
		w.Release(reader)

		rw := w.client.RWMutex("x").WithCache(time.Hour)
		w.Release(w.Take(rw.RAcquire))
		reader = w.Take(rw.RAcquire)
		writer := w.Take(reader.TryUpgrade)
		require.Greater(t, writer.Token, reader.Token, "the upgrade has a lower token")
		w.Release(writer)
		w.WantIdle("x")
	})
}

func TestIdleLockIsReturnedAfterItsCacheTime(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		m := w.client.Mutex("x").WithCache(8 * time.Second)
		for range 5 {
			w.cycle(m, 1)
			time.Sleep(6900 * time.Millisecond)
		}
		w.wantSent(api.OpAcquire, 1)
		time.Sleep(1100 * time.Millisecond)
		w.WantIdle("x")
		w.line.Forget()
		time.Sleep(15 * time.Second)
		w.wantSent(api.OpRenew, 0) // the TTL's own schedule applies again
	})
}

func TestLongHoldBecomesOrdinary(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		g := w.Acquire(w.cached)
		require.Less(t, time.Until(g.ValidUntil()), recallTimeout, "a cached hold has the session's lease")
		time.Sleep(3 * time.Second)
		synctest.Wait()
		w.line.Cut()
		time.Sleep(30 * time.Second)
		require.True(t, g.Valid(), "the hold is still cached")
		require.False(t, w.Show("x").Holders[0].Cached, "the hold is still cached")
	})
}

func TestContendedNameIsNotCached(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		for range 1000 { // for 100 s
			w.cycle(w.cached, 1)
			w.cycle(w.plain, 1)
			time.Sleep(100 * time.Millisecond)
		}
		if n := w.client.CacheStats().Recalls; n != 7 { // after pauses of 1, 2, 4, 8, 16 and 32 s
			t.Errorf("%d recalls", n)
		}
		time.Sleep(time.Minute)
		w.line.Forget()
		w.cycle(w.cached, 10)
		w.wantSent(api.OpAcquire, 1)
	})
}

// An etcd client's try is a recall followed by a transaction, which must not meet a new cached
// grant.
func TestNameIsNotCachedRightAfterATry(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.cycle(w.cached, 10)
		w.Release(w.Take(w.plain.TryAcquire))
		w.cycle(w.cached, 1)
		w.WantIdle("x")
		time.Sleep(100 * time.Millisecond)
		w.cycle(w.cached, 1)
		require.EqualValues(t, 1, w.Show("x").Cached, "it is still not cached")
	})
}

func TestCacheIsBounded(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		const most = 16384
		for i := range most + 10 {
			w.cycle(w.client.Mutex(strconv.Itoa(i)).WithCache(time.Minute), 1)
		}
		require.Equal(t, most, w.client.CacheStats().Cached, "the cache is not full")
		w.wantSent(api.OpRelease, 10)
		time.Sleep(time.Minute + 5*time.Second)
		w.cycle(w.cached, 1)
		require.Equal(t, 1, w.client.CacheStats().Cached, "the cache has not drained")
	})
}

func TestCloseReturnsCachedLocks(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		old := w.Acquire(w.cached)
		w.Release(old)
		require.NoError(t, w.client.Close(w.Ctx))
		w.WantIdle("x")
		require.NoError(t, old.Release(w.Ctx))
		_, err := w.cached.Acquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrClosed)
	})
}

//fault:cached-below-held-prefix
func TestCachedLockDoesNotOutlastItsRightToPassAGate(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		freeze := w.Acquire(w.client.Prefix("deploy/"))
		web := w.client.Mutex("deploy/web").WithCache(time.Hour)
		g, err := web.Acquire(kit.GrantContext(freeze))
		require.NoError(t, err)
		w.Release(g)
		if _, err := web.TryAcquire(w.Ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("below another owner's prefix lock: %v", err)
		}
	})
}
