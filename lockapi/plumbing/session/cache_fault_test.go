package session_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func noRecalls(o api.Outcome) bool { return o.Kind != api.OutcomeRecall && o.Kind != api.OutcomeLoss }

// wantHandoffAfterLoss checks that g ends before another client's acquire succeeds, and that this
// takes until the recall's deadline.
func (w cacheWorld) wantHandoffAfterLoss(g *lockapi.Grant, acquire sessiontest.Acquiring) {
	w.T.Helper()
	began, ctx := time.Now(), kit.GrantContext(g)
	w.Take(acquire)
	if waited := time.Since(began); waited != recallTimeout {
		w.T.Errorf("waited %v", waited)
	}
	require.ErrorIs(w.T, context.Cause(ctx), lockapi.ErrLost)
	require.ErrorIs(w.T, g.Release(w.Ctx), lockapi.ErrLost)
}

// The session is renewed, and only the recall is lost, again and again.
func TestLostRecallEndsTheHoldBeforeItsDeadline(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		ordinary := w.Acquire(w.client.Mutex("y"))
		w.cycle(w.cached, 3)
		w.line.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpKeep || c.Op == api.OpRelease {
				return sessiontest.Hang(ctx)
			}
			return pass()
		}, noRecalls)
		w.wantHandoffAfterLoss(w.Acquire(w.cached), w.plain.TryAcquire)
		require.True(t, ordinary.Valid(), "the session's other grant was lost")
		w.Close()
	})
}

//fault:unanswered-recall-extends-lease
//fault:cache-lease-never-expires
func TestLostKeepEndsTheHoldBeforeItsDeadline(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		g := w.Acquire(w.cached)
		w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpKeep || c.Op == api.OpRelease {
				return api.Result{}, sessiontest.ErrLine
			}
			return pass()
		}, func(o api.Outcome) bool { return o.Kind != api.OutcomeLoss })
		w.wantHandoffAfterLoss(g, w.plain.Acquire)
	})
}

// The TTL is a minute, so a hedge that depended on it alone would come after the recall's deadline.
func TestStuckKeepIsHedgedBeforeItsDeadline(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		var stuck atomic.Bool
		w.line.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpKeep && !stuck.Swap(true) {
				return sessiontest.Hang(ctx)
			}
			return pass()
		}, nil)
		g, next := w.Acquire(w.cached), w.Taking(w.plain.Acquire)
		time.Sleep(2 * recallTimeout)
		w.Release(g)
		w.Release(<-next)
	})
}

// The service rejects the conversion of a grant that is still cached, and would store a value with
// the wrong token. A backend need not check the context before it sends.
func TestNothingIsSentBeforeTheKeep(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.cycle(w.cached, 3)
		g := w.Acquire(w.cached)
		w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpKeep {
				time.Sleep(500 * time.Millisecond)
			}
			return pass()
		}, nil)
		ctx, cancel := context.WithTimeout(w.Ctx, time.Millisecond)
		defer cancel()
		require.ErrorIs(t, g.Store(ctx, "value"), context.DeadlineExceeded)
		_, err := g.Upgrade(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.True(t, g.Valid(), "the failed upgrade ended the hold")
		_, err = g.Downgrade(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.False(t, g.Valid(), "the failed downgrade did not end the hold")
		w.wantSent(api.OpStore, 0)
		w.wantSent(api.OpAcquire, 1)
		w.WantIdle("x")
		time.Sleep(time.Second)
	})
}

func TestDelayedAndDuplicatedRecall(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.cycle(w.cached, 10)
		var recall atomic.Pointer[api.Outcome]
		w.line.Behave(nil, func(o api.Outcome) bool { return !recall.CompareAndSwap(nil, &o) })
		began := time.Now()
		w.Release(w.Acquire(w.plain)) // the next renewal redelivers it
		require.Less(t, time.Since(began), 2*time.Second, "the recall timed out")
		w.cycle(w.cached, 1)
		w.line.Inject(*recall.Load())
		synctest.Wait()
		require.EqualValues(t, 1, w.Show("x").Cached, "an old recall ended a new grant")
	})
}

// The client's timers do not fire, as after a suspend: only the acquire itself can notice.
//
//fault:local-acquire-ignores-lease
func TestLocalAcquireChecksTheLease(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		last := w.cycle(w.cached, 3)
		synctest.Wait()
		w.Stall(recallTimeout)
		g := w.Acquire(w.cached)
		w.wantSent(api.OpAcquire, 2)
		require.Greater(t, g.Token, last, "the token has not increased")
		w.Stall(recallTimeout)
		require.ErrorIs(t, g.Release(w.Ctx), lockapi.ErrLost)
	})
}

//fault:early-recall-forgotten
func TestRecallThatOvertakesItsGrant(t *testing.T) {
	for _, delay := range []time.Duration{time.Second, 2 * recallTimeout} {
		inCacheWorld(t, func(t *testing.T, w cacheWorld) {
			var once sync.Once
			w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				r, err := pass()
				if c.Op == api.OpAcquire {
					once.Do(func() { time.Sleep(delay) })
				}
				return r, err
			}, func(o api.Outcome) bool { return o.Kind != api.OutcomeLoss || delay < recallTimeout })
			first := w.Taking(w.cached.Acquire)
			second := w.Taking(w.plain.Acquire)
			if delay > recallTimeout { // the grant has ended, and the acquire starts over
				g := <-second
				time.Sleep(delay)
				require.Empty(t, first, "two holders")
				w.line.Heal()
				w.Release(g)
				w.Release(<-first)
				return
			}
			g := <-first // its first use
			require.True(t, isClosed(g.Wanted()), "the recall was not noticed")
			require.Empty(t, second, "the recall was not noticed")
			w.Release(g)
			synctest.Wait()
			require.Len(t, second, 1, "the lock stayed in the cache")
		})
	}
}

// The grant is not secure before its keep has a response, and stays held until it is released.
func TestAcquireIsCanceledWhileItsGrantIsKept(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpKeep || c.Op == api.OpRelease {
				return api.Result{}, sessiontest.ErrLine
			}
			r, err := pass()
			if c.Op == api.OpAcquire {
				time.Sleep(recallTimeout) // too late for the cache's lease
			}
			return r, err
		}, nil)
		_, err := w.cached.Acquire(w.Timeout(recallTimeout + time.Second))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.EqualValues(t, 1, w.Show("x").Holds, "the lock was released already")
		w.line.Heal()
		time.Sleep(recallTimeout)
		w.WantIdle("x")
	})
}

// The application must not see an error for a grant that it never had.
func TestLossThatOvertakesItsCachedGrant(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		var once sync.Once
		w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpAcquire {
				once.Do(func() { time.Sleep(2 * recallTimeout) })
			}
			return r, err
		}, nil)
		first := w.Taking(w.cached.Acquire)
		w.Release(w.Acquire(w.plain))
		w.Release(<-first)
	})
}

func TestSessionEndsDuringALocalHold(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		warnings := make(chan lockapi.Warning, 4)
		client, line := w.Client(lockapi.Options{TTL: 2 * time.Second, OnWarning: func(x lockapi.Warning) { warnings <- x }})
		m, unused := client.Mutex("x").WithCache(time.Hour), client.Mutex("y").WithCache(time.Hour)
		w.Release(w.Acquire(unused))
		w.Release(w.Acquire(m))
		g := w.Acquire(m)
		line.Cut()
		if got := (<-warnings).Grants; len(got) != 1 || got[0] != g {
			t.Errorf("endangered: %v", got)
		}
		<-g.Done()
		require.Len(t, w.Show("x").Holders, 1, "the service ended the hold first")
		time.Sleep(time.Second)
		line.Heal()
		require.Greater(t, w.Acquire(m).Token, g.Token, "the token has not increased")
	})
}

func TestUnusedLocksCauseNoWarning(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		client, line := w.Client(lockapi.Options{TTL: 2 * time.Second, OnWarning: func(x lockapi.Warning) {
			t.Errorf("got %+v; want no warning", x)
		}})
		w.Release(w.Acquire(client.Mutex("x").WithCache(time.Hour)))
		line.Cut()
		time.Sleep(time.Minute)
	})
}

// Goroutines of three clients read and write, on real threads. The race detector and a counter
// check that they exclude each other.
func TestCachingClientsExcludeEachOther(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		var readers atomic.Int32
		var last lockapi.Token // of a writer; protected by the lock
		var group sync.WaitGroup
		third, _ := w.Client(lockapi.Options{})
		for n := range 9 {
			rw := []*lockapi.Client{w.client, w.other, third}[n%3].RWMutex("x").WithCache(time.Second)
			group.Go(func() {
				for i := range 3000 {
					writes, acquire := (i/100+n)%7 == 0, rw.RAcquire
					if writes {
						acquire = rw.Acquire
					}
					g := w.Take(acquire)
					if i%3 == 0 {
						g.Done()
					}
					if inside := readers.Add(1); g.Token <= last || writes && inside > 1 {
						t.Errorf("token %d after %d, with %d inside", g.Token, last, inside)
					}
					if writes {
						last = g.Token
					}
					readers.Add(-1)
					w.Release(g)
					if i%50 == 49 {
						time.Sleep(time.Duration(n+1) * 300 * time.Millisecond)
					}
				}
			})
		}
		group.Wait()
		require.Greater(t, w.client.CacheStats().LocalAcquires, uint64(1000), "few acquires were local")
	})
}
