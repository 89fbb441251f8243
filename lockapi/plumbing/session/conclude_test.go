package session_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// delayReleases holds back the line's releases until they are let through, and all its events.
func delayReleases(l *sessiontest.Line) (letThrough func()) {
	open := make(chan struct{})
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if c.Op == api.OpRelease {
			select {
			case <-open:
			case <-ctx.Done():
				return sessiontest.Hang(ctx)
			}
		}
		return pass()
	}, func(api.Outcome) bool { return false })
	return func() { close(open) }
}

//fault:do-fails-for-outage
func TestWorkSucceedsBeforeAnOutage(t *testing.T) {
	for _, result := range []error{nil, errors.New("declined")} {
		inWorld(t, func(t *testing.T, w *world) {
			log := make(alerts, 100)
			c, l := w.Client(lockapi.Options{Logger: log.logger(), OnReport: func(_ context.Context, r lockapi.Report) {
				assert.NotEqual(t, lockapi.OutcomeLost, r.Outcome)
			}})
			began := time.Now()
			require.Equal(t, result, c.Mutex("x").Do(w.Ctx, func(context.Context, lockapi.Token) error {
				l.Cut()
				return result
			}))
			require.Less(t, time.Since(began), ttl/2)
			time.Sleep(2 * ttl)
			l.Heal()
			w.wantHeldAfter(ttl, "x", false)
		})
	}
}

//fault:inner-release-spends-outer-lease
func TestInnerReleaseLeavesTheOuterWorkItsLease(t *testing.T) {
	type inner func(context.Context, *lockapi.Client, function) error
	for name, inner := range map[string]inner{
		"function": func(ctx context.Context, c *lockapi.Client, f function) error { return c.Mutex("y").Do(ctx, f) },
		"plain": func(ctx context.Context, c *lockapi.Client, f function) error {
			g, err := c.Mutex("y").Acquire(ctx)
			require.NoError(t, errors.Join(err, f(ctx, 0)))
			require.ErrorIs(t, g.Release(context.Background()), lockapi.ErrUnknown)
			return nil
		},
		"job": func(ctx context.Context, c *lockapi.Client, f function) error {
			_, err := c.Job("y", job.Spec{}).Tick(ctx, f)
			return err
		},
	} {
		for _, maxHold := range []time.Duration{0, 250 * time.Millisecond} {
			t.Run(name+" "+maxHold.String(), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					c, l := w.Client(lockapi.Options{Logger: make(alerts, 100).logger()})
					outer := w.Acquire(c.Mutex("x").WithMaxHold(maxHold))
					left := time.Until(outer.ValidUntil())
					require.NoError(t, outer.Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
						defer time.Sleep(left * map[bool]time.Duration{true: 8, false: 4}[name == "function"] / 10)
						return inner(ctx, c, func(context.Context, lockapi.Token) error {
							l.Cut()
							return nil
						})
					}))
				})
			})
		}
	}
}

//fault:do-hides-revocation
func TestOnlyARevocationFailsFinishedWork(t *testing.T) {
	for name, c := range map[string]struct {
		ends func(*world)
		want error
	}{
		"revoked": {func(w *world) { w.revoke("x") }, lockapi.ErrLost},
		"expired": {func(*world) { time.Sleep(2 * time.Second) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				client, l := w.Client(lockapi.Options{})
				_, stop := running(func(f function) error { return client.Mutex("x").WithMaxHold(time.Second).Do(w.Ctx, f) })
				letThrough := delayReleases(l)
				go func() {
					time.Sleep(time.Millisecond)
					c.ends(w)
					letThrough()
				}()
				require.ErrorIs(t, stop(), c.want)
				require.Equal(t, api.StatusNotHeld, l.Executed(api.OpRelease)[0].Result.Status)
			})
		})
	}
}

//fault:failed-release-not-logged
func TestLateRevocationIsLogged(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		log := make(alerts, 100)
		c, l := w.Client(lockapi.Options{Logger: log.logger()})
		_, stop := running(func(f function) error { return c.Mutex("x").Do(w.Ctx, f) })
		letThrough := delayReleases(l)
		w.revoke("x")
		require.NoError(t, stop())
		letThrough()
		w.wantHeldAfter(ttl, "x", false)
		assert.Regexp(t, "WARN.*release failed.*name=x", log.drain())
	})
}

func TestRevocationIsNotTakenForTheMaxHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		_, stop := running(func(f function) error { return c.Mutex("x").WithMaxHold(time.Second).Do(w.Ctx, f) })
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpRelease {
				w.revoke("x")
				time.Sleep(2 * time.Second)
			}
			return pass()
		}, nil)
		require.ErrorIs(t, stop(), lockapi.ErrLost)
	})
}

func TestCloseDoesNotHideALateRevocation(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		log := make(alerts, 100)
		c, l := w.Client(lockapi.Options{Logger: log.logger()})
		_, stop := running(func(f function) error { return c.Mutex("x").Do(w.Ctx, f) })
		letThrough := delayReleases(l)
		w.revoke("x")
		require.NoError(t, stop())
		time.AfterFunc(time.Second, letThrough)
		require.NoError(t, c.Close(w.Ctx))
		assert.Regexp(t, "WARN.*release failed.*name=x", log.drain())
	})
}

func TestTryDoesNotOvertakeAnOverdueRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		_, stop := running(func(f function) error { return c.Mutex("x").Do(w.Ctx, f) })
		letThrough := delayReleases(l)
		require.NoError(t, stop())
		w.Take(c.Mutex("other").TryAcquire)
		time.AfterFunc(time.Second, letThrough)
		w.Take(c.Mutex("x").TryAcquire)
	})
}

//fault:unconfirmed-job-is-silent
func TestUnconfirmedJobWarns(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		log := make(alerts, 100)
		c, l := w.Client(lockapi.Options{Logger: log.logger()})
		ran, err := c.Job("x", job.Spec{}).Tick(w.Ctx, func(context.Context, lockapi.Token) error {
			l.Cut()
			return nil
		})
		require.NoError(t, err)
		require.True(t, ran)
		w.wantHeldAfter(time.Second, "x", false)
		assert.Regexp(t, "WARN.*might run again.*job=x", log.drain())
	})
}

func TestReleaseWithoutAVerdictIsNoLoss(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpRelease {
				r.Status = api.StatusAbandoned
			}
			return r, err
		}, nil)
		require.NoError(t, c.Mutex("x").Do(w.Ctx, func(context.Context, lockapi.Token) error { return nil }))
		err := w.Acquire(c.Mutex("x")).Release(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.NotErrorIs(t, err, lockapi.ErrLost)
	})
}
