package session_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

const gracePeriod = 3 * ttl

// wantRetained requires that the client still holds x after d, although a rival waits for it.
func (w *world) wantRetained(c *lockapi.Client, d time.Duration) {
	w.T.Helper()
	rival, _ := w.Client(lockapi.Options{})
	require.ErrorIs(w.T, errorOf(rival.Mutex("x").Acquire(w.Timeout(d))), lockapi.ErrNotAcquired)
	require.EqualValues(w.T, c.Session(), w.Show("x").Holders[0].Session)
}

// releaseLost releases a grant that must have been lost.
func (w *world) releaseLost(g *lockapi.Grant) {
	w.T.Helper()
	require.ErrorIs(w.T, g.Release(w.Ctx), lockapi.ErrLost)
}

//fault:release-under-work
func TestLockOutlastsTheWork(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		err := c.Mutex("x").Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
			w.Stall(ttl)
			require.ErrorIs(t, context.Cause(ctx), lockapi.ErrLost)
			w.wantRetained(c, 5*ttl)
			w.Release(w.Acquire(c.Mutex("other")))
			require.ErrorIs(t, errorOf(c.Mutex("x").Acquire(context.WithoutCancel(ctx))), lockapi.ErrLost)
			w.wantRetained(c, 5*ttl) // a background task has seen the loss, but the work has not
			return nil
		})
		require.ErrorIs(t, err, lockapi.ErrLost)
		w.WantIdle("x")
	})
}

func TestLockOutlastsALocker(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		locker := c.Mutex("x").WithReentrantOwner("me").Locker(func(error) {})
		locker.Lock()
		w.Stall(ttl)
		locker.Lock()
		w.wantRetained(c, ttl)
		locker.Unlock()
		w.wantRetained(c, 5*ttl)
		locker.Unlock()
		w.WantIdle("x")
	})
}

//fault:withdrawn-upgrade-releases-under-work
func TestLossDuringAnUpgradeReleasesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{TTL: time.Hour})
		g, reader := w.Take(c.RWMutex("x").RAcquire), w.Take(other.RWMutex("x").RAcquire)
		ctx, cancel := g.Context(w.Ctx)
		defer cancel()
		time.AfterFunc(time.Second, func() { w.Stall(ttl) })
		require.Error(t, errorOf(g.Upgrade(ctx)))
		w.Release(reader)
		w.wantRetained(c, ttl/2)
		w.releaseLost(g)
		w.WantIdle("x")
	})
}

//fault:lost-grant-kept-forever
func TestLostGrantIsReleased(t *testing.T) {
	for name, end := range map[string]func(*world, *lockapi.Client, *lockapi.Grant){
		"after the grace period": func(*world, *lockapi.Client, *lockapi.Grant) { time.Sleep(time.Second) },
		"by its release":         func(w *world, _ *lockapi.Client, g *lockapi.Grant) { w.releaseLost(g) },
		"by a close":             func(w *world, c *lockapi.Client, _ *lockapi.Grant) { _ = c.Close(w.Ctx) },
		"by a downgrade":         func(w *world, _ *lockapi.Client, g *lockapi.Grant) { _, _ = g.Downgrade(w.Ctx) },
		"by Do":                  func(w *world, _ *lockapi.Client, g *lockapi.Grant) { _ = g.Do(w.Ctx, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, _ := w.Client(lockapi.Options{})
				g := w.Acquire(c.Mutex("x"))
				w.Stall(ttl)
				require.False(t, g.Valid())
				w.wantRetained(c, gracePeriod-time.Second)
				end(w, c, g)
				w.WantIdle("x")
			})
		})
	}
}

//fault:release-precedes-result
func TestResultAccompaniesALateRelease(t *testing.T) {
	for _, finish := range []func(*lockapi.Grant, context.Context, job.End) error{
		(*lockapi.Grant).Finish, (*lockapi.Grant).FinishAndClose,
	} {
		inWorld(t, func(t *testing.T, w *world) {
			spec := job.Spec{Schedule: "0 0 * * *", TZ: "UTC"}
			c, _ := w.Client(lockapi.Options{})
			standby, _ := w.Client(lockapi.Options{})
			g := w.Take(sessiontest.RunOf(c.Job("x", spec)))
			repeated := make(chan error)
			go func() { repeated <- errorOf(standby.Job("x", spec).Start(w.Ctx, lockapi.StartOptions{CatchUp: true})) }()
			synctest.Wait()
			require.Len(t, w.Show("x").Waiters, 1)
			w.Stall(ttl)
			require.NotErrorIs(t, finish(g, w.Ctx, job.EndOf(nil)), lockapi.ErrUnknown)
			require.ErrorAs(t, <-repeated, new(*lockapi.TickError))
		})
	}
}

//fault:owner-reenters-lost-grant
//fault:set-reenters-lost-grant
func TestNobodyReentersALostGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		m := c.Mutex("x").WithReentrantOwner("me")
		all := c.All(lockapi.Exclusive("y"), lockapi.Exclusive("x")).WithReentrantOwner("me")
		forms := []sessiontest.Acquiring{m.Acquire, m.TryAcquire, all.Acquire, all.TryAcquire}
		for _, first := range forms {
			for _, second := range forms {
				lost := w.Take(first)
				w.Stall(ttl)
				l.Forget()
				require.ErrorIs(t, errorOf(second(w.Ctx)), lockapi.ErrLost)
				require.Empty(t, l.Sent(api.OpAcquire))
				w.releaseLost(lost)
				next := w.Take(second)
				require.Greater(t, next.TokenOf("x"), lost.TokenOf("x"))
				w.Release(next)
			}
		}
	})
}

func TestLossOvertakesAReentry(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{TTL: time.Hour})
		lost, busy := w.Acquire(c.Mutex("x").WithReentrantOwner("me")), w.Acquire(other.Mutex("y"))
		reentry := c.All(lockapi.Exclusive("x"), lockapi.Exclusive("y")).WithReentrantOwner("me").AcquireAsync(w.Ctx)
		synctest.Wait()
		w.Stall(ttl)
		w.Release(busy)
		w.wantRetained(c, 2*gracePeriod) // the program has not asked for the result
		require.ErrorIs(t, errorOf(reentry.Result()), lockapi.ErrLost)
		w.WantIdle("y")
		time.Sleep(gracePeriod)
		w.WantIdle("x")
		w.releaseLost(lost)
	})
}

func TestReleaseAfterAClose(t *testing.T) {
	for outage, want := range map[time.Duration]error{0: nil, ttl: lockapi.ErrLost} {
		inWorld(t, func(t *testing.T, w *world) {
			c, _ := w.Client(lockapi.Options{})
			g := w.Acquire(c.Mutex("x"))
			synctest.Wait()
			w.Stall(outage)
			require.NoError(t, c.Close(w.Ctx))
			require.ErrorIs(t, g.Release(w.Ctx), want)
		})
	}
}

func TestCampaignWaitsForItsLostTerm(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		e := election.New(c, "x", "me")
		lost, err := e.Campaign(w.Ctx)
		require.NoError(t, err)
		nested, cancel := lost.Context(w.Ctx)
		cancel()
		w.Stall(ttl)
		require.ErrorIs(t, errorOf(e.Campaign(w.Timeout(time.Second))), lockapi.ErrNotAcquired)
		lostAt := time.Now().Add(-time.Second)
		require.ErrorIs(t, errorOf(e.Campaign(context.WithoutCancel(nested))), lockapi.ErrLost)
		next, err := e.Campaign(w.Ctx)
		require.NoError(t, err)
		require.Greater(t, next.Token, lost.Token)
		require.Equal(t, gracePeriod, time.Since(lostAt))
	})
}

// A response can deliver a grant before its event arrives. A release in reaction to that event
// would free the lock under its work, or erase a job's result.
func TestLateEventReleasesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		w.Stall(ttl)
		require.False(t, g.Valid())
		acquire := l.Executed(api.OpAcquire)[0]
		l.Inject(api.Outcome{Kind: api.OutcomeGranted, Pos: -1, Event: 1, Result: acquire.Result, Key: acquire.Key()})
		w.wantRetained(c, ttl/2)
	})
}
