package lockapi_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// neverLost is for a Locker whose lock must not be lost.
func (w *world) neverLost(err error) { w.T.Errorf("lost: %v", err) }

// recovered returns the error that f panics with, or nil.
func recovered(f func()) (err error) {
	defer func() { err, _ = recover().(error) }()
	f()
	return nil
}

// Lockers of two clients protect a variable, which the race detector would notice.
func TestLockerExcludes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		one, _ := w.Client(lockapi.Options{})
		two, _ := w.Client(lockapi.Options{})
		n := 0
		var all sync.WaitGroup
		for _, l := range []sync.Locker{one.Mutex("x").Locker(w.neverLost), two.RWMutex("x").Locker(w.neverLost)} {
			for range 10 {
				all.Go(func() {
					for range 10 {
						l.Lock()
						n++
						l.Unlock()
					}
				})
			}
		}
		all.Wait()
		if n != 200 {
			t.Errorf("got %d; want 200", n)
		}
		w.WantIdle("x")
	})
}

// A reading Locker can be locked several times, and keeps a writer out until all are unlocked.
func TestRLocker(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		readers := c.RWMutex("x").RLocker(w.neverLost)
		readers.Lock()
		readers.Lock()
		writer := c.Mutex("x").AcquireAsync(w.Ctx)
		readers.Unlock()
		w.wantPending(writer)
		readers.Unlock()
		w.Release(w.Granted(writer))
	})
}

// The lock is lost before Unlock. The callback runs once, before Unlock returns, whether the client
// or the service notices first.
func TestLockerReportsLoss(t *testing.T) {
	for name, test := range map[string]struct {
		lose func(w *world, c *lockapi.Client, l *sessiontest.Line)
		want error
	}{
		"the service does not answer": {func(_ *world, _ *lockapi.Client, l *sessiontest.Line) {
			l.Cut()
			time.Sleep(2 * ttl)
			l.Heal()
		}, lockapi.ErrLost},
		"the max hold passes": {func(*world, *lockapi.Client, *sessiontest.Line) { time.Sleep(time.Minute) },
			lockapi.ErrLost},
		"the client is closed": {func(w *world, c *lockapi.Client, _ *sessiontest.Line) {
			if err := c.Close(w.Ctx); !errors.Is(err, lockapi.ErrStillRunning) {
				w.T.Errorf("Close before Unlock: %v", err)
			}
		}, lockapi.ErrClosed},
		"only the service knows": {func(_ *world, _ *lockapi.Client, l *sessiontest.Line) {
			l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				r, err := pass()
				if c.Op == api.OpRelease {
					r.Status = api.StatusNotHeld
				}
				return r, err
			}, nil)
		}, lockapi.ErrLost},
	} {
		for _, waits := range []bool{true, false} {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.Client(lockapi.Options{})
				var told []error
				m := c.Mutex("x").WithMaxHold(time.Minute).Locker(func(err error) { told = append(told, err) })
				m.Lock()
				test.lose(w, c, l)
				if waits {
					synctest.Wait()
				}
				m.Unlock()
				if len(told) != 1 || !errors.Is(told[0], test.want) {
					t.Errorf("%s: told %v", name, told)
				}
			})
		}
	}
}

// The callback runs as soon as the client knows of a loss, not only during Unlock.
func TestLockerReportsLossImmediately(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		told := make(chan error, 2)
		m := c.Mutex("x").Locker(func(err error) { told <- err })
		m.Lock()
		l.Cut()
		select {
		case err := <-told:
			assert.ErrorIs(t, err, lockapi.ErrLost)
		case <-time.After(ttl):
			t.Error("others can get the lock, and the loss was not reported")
		}
		l.Heal()
		m.Unlock()
	})
}

// An outage during Unlock is not a loss, and Unlock does not wait for it to end.
func TestUnlockWithoutResponse(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{TTL: time.Hour})
		m := c.Mutex("x").Locker(w.neverLost)
		m.Lock()
		l.Cut()
		m.Unlock()
		if v := w.Show("x"); len(v.Holders) != 1 {
			t.Errorf("got %+v; want one holder", v)
		}
		l.Heal()
		time.Sleep(time.Minute)
		w.WantIdle("x")
	})
}

// Lock never returns without the lock, and misuse panics.
func TestLockerPanics(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		m := c.Mutex("x").Locker(w.neverLost)
		assert.ErrorIs(t, recovered(m.Unlock), lockapi.ErrNotHeld, "unlock")
		assert.ErrorIs(t, recovered(c.Mutex("").Locker(w.neverLost).Lock), lockapi.ErrInvalid, "no name")
		assert.NoError(t, c.Close(w.Ctx))
		assert.ErrorIs(t, recovered(m.Lock), lockapi.ErrClosed, "a closed client")
		defer func() {
			if recover() == nil {
				t.Error("a Locker without a callback")
			}
		}()
		c.Mutex("x").Locker(nil)
	})
}
