package lockapi_test

import (
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A resumed session has the TTL that the earlier process has set, and the margin that belongs
// to that TTL, not to this process's options.
func TestMarginOfAResumedSession(t *testing.T) {
	for _, test := range []struct {
		session, options time.Duration // TTLs
		hold             time.Duration
		valid            bool
	}{
		{ttl, 2 * time.Second, 500 * time.Millisecond, false},
		{ttl, 2 * time.Second, 1100 * time.Millisecond, true},
		{2 * time.Second, time.Minute, 5 * time.Second, true},
		{2 * time.Second, time.Minute, 100 * time.Millisecond, false},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			path := sessionFile(t)
			o := filed(path)
			o.TTL = test.session
			old, l := w.client(o)
			w.take(old.Mutex("kept").WithMaxHold(time.Hour).Acquire)
			l.cut()
			o.TTL = test.options
			c, l := w.client(o)
			kept := w.resume(c).Grants[0]
			l.forget()
			g, err := c.Mutex("x").WithMaxHold(test.hold).Acquire(w.ctx)
			if errors.Is(err, lockapi.ErrInvalid) == test.valid || (g != nil) != test.valid {
				t.Errorf("session %v, options %v: acquired for %v: %v", test.session, test.options, test.hold, err)
			}
			if err := kept.Extend(w.ctx, test.hold); errors.Is(err, lockapi.ErrInvalid) == test.valid {
				t.Errorf("session %v, options %v: extended for %v: %v", test.session, test.options, test.hold, err)
			}
			if !test.valid && len(l.sent()) != 0 {
				t.Errorf("what is invalid was sent: %+v", l.sent())
			}
			// And the belief ends by the margin earlier.
			w.release(w.acquire(c.Mutex("y")))
			began := time.Now()
			l.cut()
			<-kept.Context().Done()
			believes := test.session - test.session/driftShare - marginOf(test.session)
			if d := time.Since(began); !near(d, believes) {
				t.Errorf("session %v, options %v: believed for %v, not %v", test.session, test.options, d, believes)
			}
		})
	}
	inWorld(t, func(t *testing.T, w *world) { // and before there is a session
		c, l := w.client(lockapi.Options{TTL: time.Minute})
		if _, err := c.Mutex("x").WithMaxHold(5 * time.Second).Acquire(w.ctx); !errors.Is(err, lockapi.ErrInvalid) || len(l.sent()) != 0 {
			t.Errorf("%v", err)
		}
	})
}

// TestContextOfShortMaxHold: a grant's context ends before others can get the lock, even if its
// MaxHold is so short that the client would not have looked at its grants again by then.
func TestContextOfShortMaxHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{TTL: 30 * time.Second})
		w.release(w.acquire(c.Mutex("warm")))
		time.Sleep(100 * time.Millisecond)
		g := w.take(c.Mutex("x").WithMaxHold(3500 * time.Millisecond).Acquire)
		held := g.Context()
		l.cut() // the loss is not reported
		other, _ := w.client(lockapi.Options{})
		w.acquire(other.Mutex("x"))
		if held.Err() == nil {
			t.Error("two clients believe that they hold the lock")
		}
	})
}
