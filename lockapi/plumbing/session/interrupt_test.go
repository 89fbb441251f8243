package session_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

type function = func(context.Context, lockapi.Token) error

// running calls a wrapper with a function that ignores its context, and runs until stop.
func running(wrapper func(function) error) (work context.Context, stop func() error) {
	began, end, result := make(chan context.Context), make(chan struct{}), make(chan error)
	go func() {
		result <- wrapper(func(ctx context.Context, _ lockapi.Token) error {
			began <- ctx
			<-end
			return ctx.Err()
		})
	}()
	return <-began, sync.OnceValue(func() error {
		close(end)
		return <-result
	})
}

// operate executes an operator's command in a session of its own.
func (w *world) operate(c api.Command) {
	w.T.Helper()
	opened, err := w.Machine.Do(w.Ctx, api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(w.T, err)
	c.Session, c.Seq, c.Mark = opened.Session, 1, 1
	r, err := w.Machine.Do(w.Ctx, c)
	require.NoError(w.T, err)
	require.Equal(w.T, api.StatusOK, r.Status)
}

func (w *world) revoke(name string) {
	w.T.Helper()
	w.operate(api.Command{Op: api.OpForce, Specs: []api.LockSpec{{Name: name}}})
}

func TestGrantIsValidAgain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var losses atomic.Int64
		c, _ := w.Client(lockapi.Options{OnReport: func(_ context.Context, r lockapi.Report) {
			if r.Outcome == lockapi.OutcomeLost {
				losses.Add(1)
			}
		}})
		g := w.Acquire(c.Mutex("x").WithMaxHold(time.Hour))
		for range 2 {
			before := kit.GrantContext(g)
			end := w.Outage()
			require.ErrorIs(t, g.Err(), lockapi.ErrLost)
			require.Zero(t, g.ValidUntil())
			during := kit.GrantContext(g)
			end()
			require.NoError(t, g.Err())
			require.NoError(t, kit.GrantContext(g).Err())
			for _, fired := range []context.Context{before, during} {
				require.ErrorIs(t, context.Cause(fired), lockapi.ErrLost)
				wantOuterLoss(t, c.Mutex("y").Do(fired, nil))
				w.Release(w.Take(func(context.Context) (*lockapi.Grant, error) {
					return c.Mutex("y").Acquire(context.WithoutCancel(fired))
				}))
			}
		}
		require.False(t, isClosed(g.Done()))
		w.Release(g)
		require.True(t, isClosed(g.Done()))
		require.ErrorIs(t, g.Err(), lockapi.ErrNotHeld)
		require.EqualValues(t, 1, losses.Load())
	})
}

//fault:err-forgets-done
func TestErrAgreesWithDone(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		g.Done()
		w.Outage()()
		require.True(t, g.Valid())
		require.True(t, isClosed(g.Done()))
		require.ErrorIs(t, g.Err(), lockapi.ErrLost)
		w.Release(g)
	})
}

// The session's renewals succeed while the event is withheld.
//
//fault:revoked-grant-revived
func TestRevivalWaitsForEvents(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		revoked, kept := w.Acquire(c.Mutex("x")), w.Acquire(c.Mutex("y"))
		w.Outage()
		w.revoke("x")
		l.Behave(nil, func(api.Outcome) bool { return false })
		time.Sleep(2 * ttl)
		w.Acquire(c.Mutex("z"))
		require.False(t, revoked.Valid())

		l.Heal()
		time.Sleep(time.Second)
		require.True(t, kept.Valid())
		require.ErrorContains(t, revoked.Err(), "an operator released it")
		w.releaseLost(revoked)
	})
}

//fault:job-revived
//fault:max-hold-revived
//fault:upgraded-grant-revived
//fault:closing-client-revives
//fault:ended-grant-revived
//fault:ending-grant-revived
func TestGrantsThatStayLost(t *testing.T) {
	for name, prepare := range map[string]func(*world, *lockapi.Client) *lockapi.Grant{
		"a run": func(w *world, c *lockapi.Client) *lockapi.Grant {
			return w.Take(sessiontest.RunOf(c.Job("x", job.Spec{})))
		},
		"a max hold that has passed": func(w *world, c *lockapi.Client) *lockapi.Grant {
			return w.Acquire(c.Mutex("x").WithMaxHold(ttl - time.Second))
		},
		"an upgrade in flight": func(w *world, c *lockapi.Client) *lockapi.Grant {
			other, _ := w.Client(lockapi.Options{TTL: time.Hour})
			w.Take(other.RWMutex("x").RAcquire)
			g := w.Take(c.RWMutex("x").RAcquire)
			go func() { _, _ = g.Upgrade(w.Timeout(2 * time.Second)) }()
			synctest.Wait()
			return g
		},
		"a closing client": func(w *world, c *lockapi.Client) *lockapi.Grant {
			g := w.Acquire(c.Mutex("x"))
			_, stop := running(func(f function) error { return g.Do(w.Ctx, f) })
			time.AfterFunc(ttl, func() { _ = stop() })
			require.ErrorIs(w.T, c.Close(w.Timeout(time.Millisecond)), lockapi.ErrStillRunning)
			return g
		},
		"a wind-down": func(w *world, c *lockapi.Client) *lockapi.Grant {
			g := w.Acquire(c.Mutex("x"))
			w.Outage()
			_, err := w.Machine.Do(w.Ctx, api.Command{Op: api.OpWindDown, Nonce: backend.NewNonce()})
			require.NoError(w.T, err)
			return g
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, _ := w.Client(lockapi.Options{})
				g := prepare(w, c)
				w.Outage()()
				require.ErrorIs(t, g.Err(), lockapi.ErrLost)
				require.NotEmpty(t, w.Show("x").Holders)
				time.Sleep(ttl)
			})
		})
	}
}

//fault:function-hides-interruption
func TestFunctionFailsAfterAnInterruption(t *testing.T) {
	for _, background := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			c, _ := w.Client(lockapi.Options{BackgroundRelease: background})
			g, later := w.Acquire(c.Mutex("x")), w.Acquire(c.Mutex("y"))
			require.ErrorIs(t, g.Do(w.Ctx, func(context.Context, lockapi.Token) error {
				w.Outage()()
				assert.True(t, g.Valid())
				return nil
			}), lockapi.ErrLost)
			w.WantIdle("x")
			require.NoError(t, later.Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error { return ctx.Err() }))
		})
	}
}

func TestReleaseOfAnInterruptedGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		kept, revoked := w.Acquire(c.Mutex("x")), w.Acquire(c.Mutex("y"))
		fired := kit.GrantContext(kept)
		end := w.Outage()
		w.revoke("y")
		time.AfterFunc(time.Second, end)
		result := make(chan error)
		go func() { result <- revoked.Release(w.Ctx) }()
		require.NoError(t, kept.Release(fired))
		require.ErrorIs(t, <-result, lockapi.ErrLost)
		w.WantIdle("x")
		time.Sleep(ttl)
		require.False(t, kept.Valid())
	})
}

func TestReleaseDoesNotOutlastAnOutage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpRenew { // it keeps the session, as the stopped machine time of an outage would
				_, _ = pass()
			}
			return api.Result{}, sessiontest.ErrLine
		}, nil)
		<-g.Done()
		began := time.Now()
		err := g.Release(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.NotErrorIs(t, err, lockapi.ErrLost)
		require.Equal(t, ttl, time.Since(began))
		l.Heal()
		w.Release(g)
	})
}

func TestLockerReportsAnInterruptionOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		losses := make(chan error, 3)
		locker := c.Mutex("x").Locker(func(err error) { losses <- err })
		locker.Lock()
		w.Outage()()
		w.wantRetained(c, 2*gracePeriod)
		locker.Unlock()
		w.WantIdle("x")
		require.Len(t, losses, 1)
		require.ErrorIs(t, <-losses, lockapi.ErrLost)
	})
}

func TestManagersHoldIsValidAgain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		second := &world{w.Another()}
		defer second.Close()
		m := manager.New()
		for name, w := range map[string]*world{"x": w, "y": second} {
			c, _ := w.Client(lockapi.Options{})
			require.NoError(t, m.Register(name, manager.Service{Name: name, Client: c}, lockapi.Exclusive(name)))
		}
		hold, err := m.AcquireAll(w.Ctx, "x", "y")
		require.NoError(t, err)
		done := hold.Done()
		end := second.Outage()
		require.False(t, hold.Valid())
		end()
		require.True(t, hold.Valid())
		require.True(t, isClosed(done))
		require.ErrorIs(t, hold.Err(), lockapi.ErrLost)

		require.NoError(t, hold.Release(w.Ctx))
		total := m.Stats().Total
		require.EqualValues(t, 1, total.Releases)
		require.EqualValues(t, 1, total.Lost)
		require.Zero(t, total.Held)
	})
}
