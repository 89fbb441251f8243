package session_test

import (
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/systemtest/sessiontest"
	"github.com/lockd-io/lockd/lockapi"
)

// A resumed session keeps the earlier process's TTL and the matching margin, regardless of this
// process's options.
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
			old, l := w.Client(o)
			w.Take(old.Mutex("kept").WithMaxHold(time.Hour).Acquire)
			l.Cut()
			o.TTL = test.options
			c, l := w.Client(o)
			kept := w.resume(c).Grants[0]
			l.Forget()
			g, err := c.Mutex("x").WithMaxHold(test.hold).Acquire(w.Ctx)
			if errors.Is(err, lockapi.ErrInvalid) == test.valid || (g != nil) != test.valid {
				t.Errorf("session %v, options %v: acquired for %v: %v", test.session, test.options, test.hold, err)
			}
			if err := kept.Extend(w.Ctx, test.hold); errors.Is(err, lockapi.ErrInvalid) == test.valid {
				t.Errorf("session %v, options %v: extended for %v: %v", test.session, test.options, test.hold, err)
			}
			if !test.valid && len(l.Sent()) != 0 {
				t.Errorf("what is invalid was sent: %+v", l.Sent())
			}
			// The local lease also ends earlier by the margin.
			w.Release(w.Acquire(c.Mutex("y")))
			began := time.Now()
			l.Cut()
			<-kept.Context().Done()
			believes := test.session - test.session/sessiontest.DriftShare - sessiontest.MarginOf(test.session)
			if d := time.Since(began); !near(d, believes) {
				t.Errorf("session %v, options %v: believed for %v, not %v", test.session, test.options, d, believes)
			}
		})
	}
	inWorld(t, func(t *testing.T, w *world) { // and before there is a session
		c, l := w.Client(lockapi.Options{TTL: time.Minute})
		if _, err := c.Mutex("x").WithMaxHold(5 * time.Second).Acquire(w.Ctx); !errors.Is(err, lockapi.ErrInvalid) ||
			len(l.Sent()) != 0 {
			t.Errorf("%v", err)
		}
	})
}

// A grant's context ends before other clients can get the lock, even if its MaxHold expires before
// the client's next scheduled check.
func TestContextOfShortMaxHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{TTL: 30 * time.Second})
		w.Release(w.Acquire(c.Mutex("warm")))
		time.Sleep(100 * time.Millisecond)
		g := w.Take(c.Mutex("x").WithMaxHold(3500 * time.Millisecond).Acquire)
		held := g.Context()
		l.Cut() // the loss is not reported
		other, _ := w.Client(lockapi.Options{})
		w.Acquire(other.Mutex("x"))
		if held.Err() == nil {
			t.Error("two clients believe that they hold the lock")
		}
	})
}
