package session_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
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
			w.Outage()()
			require.ErrorIs(t, context.Cause(ctx), lockapi.ErrLost)
			w.wantRetained(c, 5*ttl)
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
		w.Release(g)
		w.WantIdle("x")
	})
}

func TestLostGrantIsReleased(t *testing.T) {
	for name, release := range map[string]func(*world, *lockapi.Client, *lockapi.Grant){
		"by its release": func(w *world, _ *lockapi.Client, g *lockapi.Grant) { _ = g.Release(w.Timeout(time.Second)) },
		"by a close":     func(w *world, c *lockapi.Client, _ *lockapi.Grant) { go func() { _ = c.Close(w.Ctx) }() },
		"by a downgrade": func(w *world, _ *lockapi.Client, g *lockapi.Grant) { _, _ = g.Downgrade(w.Ctx) },
		"by Do":          func(w *world, _ *lockapi.Client, g *lockapi.Grant) { _ = g.Do(w.Ctx, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, _ := w.Client(lockapi.Options{})
				g := w.Acquire(c.Mutex("x"))
				end := w.Outage()
				release(w, c, g)
				end()
				w.WantIdle("x")
				require.ErrorIs(t, g.Err(), lockapi.ErrLost)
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
				end := w.Outage()
				l.Forget()
				require.ErrorIs(t, errorOf(second(w.Ctx)), lockapi.ErrLost)
				require.Empty(t, l.Sent(api.OpAcquire))
				require.ErrorIs(t, lost.Release(w.Timeout(time.Millisecond)), lockapi.ErrUnknown)
				go end()
				next := w.Take(second)
				require.Greater(t, next.TokenOf("x"), lost.TokenOf("x"))
				w.Release(next)
				time.Sleep(ttl)
			}
		}
	})
}

func TestRevivedGrantIsReentered(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		m := c.Mutex("x").WithReentrantOwner("me")
		g := w.Acquire(m)
		for range 3 {
			other := w.Acquire(c.Mutex("y"))
			end := w.Outage()
			require.ErrorIs(t, errorOf(m.Acquire(w.Ctx)), lockapi.ErrLost)
			end()
			w.Release(other)
			again := w.Acquire(m)
			require.Equal(t, g.Token, again.Token)
			w.Release(again)
		}
	})
}

func TestLossOvertakesAReentry(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{TTL: time.Hour})
		lost := w.Acquire(c.Mutex("x").WithReentrantOwner("me").WithMaxHold(ttl / 2))
		busy := w.Acquire(other.Mutex("y"))
		reentry := c.All(lockapi.Exclusive("x"), lockapi.Exclusive("y")).WithReentrantOwner("me").AcquireAsync(w.Ctx)
		synctest.Wait()
		w.Stall(ttl)
		w.Release(busy)
		require.ErrorIs(t, errorOf(reentry.Result()), lockapi.ErrLost)
		w.WantIdle("y")
		w.releaseLost(lost)
		w.WantIdle("x")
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

func (w *world) wantHeldAfter(d time.Duration, name string, want bool) {
	w.T.Helper()
	time.Sleep(d)
	synctest.Wait()
	require.Equal(w.T, want, w.Show(name).Holds > 0, "whether %q is held", name)
}

// alerts collects the lines that a client logs even by default.
type alerts chan string

func (a alerts) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "lockd: ") {
		a <- string(line)
	}
	return len(line), nil
}

func (a alerts) drain() (lines string) {
	for len(a) > 0 {
		lines += <-a
	}
	return lines
}

func (a alerts) logger() *slog.Logger { return slog.New(slog.NewTextHandler(a, nil)) }

//fault:any-holder-is-resigned
func TestPlainHolderKeepsItsLock(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		log := make(alerts, 100)
		c, _ := w.Client(lockapi.Options{Logger: log.logger()})
		g := w.Acquire(c.Mutex("x"))
		checked := w.Acquire(c.Mutex("y"))
		w.Acquire(c.Mutex("unaware"))
		g.Done()
		end := w.Outage()
		require.False(t, checked.Valid())
		end()
		w.wantHeldAfter(20*ttl, "x", true)
		require.Len(t, log, 4, "after 1, 3, 7 and 15 TTLs")
		assert.Regexp(t, "WARN.*the program has not released it.*name=x others=1", log.drain())

		for range 10 {
			w.Acquire(c.Mutex("brief").WithMaxHold(ttl / 2))
		}
		assert.NotEmpty(t, log.drain(), "other losses have postponed the warning")
	})
}

//fault:lost-leader-stays
//fault:told-leader-revived
func TestLostLeaderMakesWay(t *testing.T) {
	periods := map[time.Duration]time.Duration{2 * time.Second: 30 * time.Second, time.Minute: 3 * time.Minute}
	for ttl, period := range periods {
		inWorld(t, func(t *testing.T, w *world) {
			log := make(alerts, 100)
			c, _ := w.Client(lockapi.Options{TTL: ttl, Logger: log.logger()})
			ctx, cancel := context.WithCancel(w.Ctx)
			work, stop := running(func(f function) error { return election.New(c, "x", "me").Run(ctx, f) })
			defer stop()
			defer cancel()
			w.Stall(ttl)
			<-work.Done()
			w.wantHeldAfter(period-1, "x", true)
			wantOuterLoss(t, errorOf(c.Mutex("y").Acquire(context.WithoutCancel(work))))
			assert.Regexp(t, "WARN.*its function has not returned.*name=x", log.drain())
			w.wantHeldAfter(1, "x", false)
			assert.Regexp(t, "ERROR.*grace period.*name=x period="+period.String(), log.drain())
		})
	}
}

//fault:campaign-leaves-term
func TestWhatTellsALeaderToStop(t *testing.T) {
	type candidate struct {
		*election.Election
		*election.Leadership
	}
	done := func(_ *world, c candidate) { c.Done() }
	derive := func(w *world, c candidate) { _, _ = c.Context(w.Ctx) }
	deriveBriefly := func(w *world, c candidate) {
		_, cancel := c.Context(w.Ctx)
		cancel()
	}
	check := func(_ *world, c candidate) { c.Valid() }
	campaign := func(w *world, c candidate) { _, _ = c.Campaign(w.Timeout(time.Millisecond)) }
	const before, during, after = 0, 1, 2
	for name, c := range map[string]struct {
		call  func(*world, candidate)
		tells [3]bool
	}{
		"Done":               {done, [3]bool{before: true, during: true}},
		"a context":          {derive, [3]bool{before: true, during: true}},
		"a canceled context": {deriveBriefly, [3]bool{during: true}},
		"a check":            {check, [3]bool{}},
		"a campaign":         {campaign, [3]bool{during: true, after: true}},
	} {
		for when, tells := range c.tells {
			t.Run(fmt.Sprint(name, " ", when), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					client, _ := w.Client(lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
					e := election.New(client, "x", "me")
					term, err := e.Campaign(w.Ctx)
					require.NoError(t, err)
					callIf := func(now int) {
						if when == now {
							c.call(w, candidate{e, term})
						}
					}
					callIf(before)
					end := w.Outage()
					callIf(during)
					end()
					callIf(after)
					require.Equal(t, !tells, term.Valid())
					w.wantHeldAfter(gracePeriod-ttl, "x", true)
					w.wantHeldAfter(ttl, "x", !tells)
					require.Equal(t, tells, errors.Is(term.Resign(w.Ctx), lockapi.ErrLost))
				})
			})
		}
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
		w.Outage()()
		require.ErrorIs(t, errorOf(e.Campaign(w.Timeout(time.Second))), lockapi.ErrNotAcquired)
		toldAt := time.Now().Add(-time.Second)
		require.ErrorIs(t, errorOf(e.Campaign(context.WithoutCancel(nested))), lockapi.ErrLost)
		next, err := e.Campaign(w.Ctx)
		require.NoError(t, err)
		require.Greater(t, next.Token, lost.Token)
		require.Equal(t, gracePeriod, time.Since(toldAt))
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
