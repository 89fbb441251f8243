package session_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A max hold within the safety margin is rejected before anything is sent.
func TestMaxHoldWithinTheMargin(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{TTL: time.Minute})
		if _, err := c.Mutex("x").WithMaxHold(5 * time.Second).Acquire(w.Ctx); !errors.Is(err, lockapi.ErrInvalid) ||
			len(l.Sent()) != 0 {
			t.Errorf("got %v; want ErrInvalid, and nothing sent", err)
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

// Machine time stopped during a wait, so the grant's max hold seems to have expired when it
// arrives. The client renews immediately to find out, and keeps the grant.
func TestMaxHoldAfterAStall(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{TTL: long})
		c, _ := w.Client(lockapi.Options{TTL: long})
		time.Sleep(time.Second)
		held := w.Acquire(other.Mutex("x"))
		taken := w.Taking(c.Mutex("x").WithMaxHold(3 * time.Minute).Acquire)
		w.Stall(2 * time.Minute)
		w.Release(held)
		synctest.Wait()
		if len(taken) == 0 {
			t.Error("not granted yet")
		}
		w.Release(<-taken)
	})
}

// An extension waits for the release of another, expired grant, and is never sent. It must not
// report success.
func TestExtendThatIsNeverSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x").WithMaxHold(time.Minute))
		short := w.Acquire(c.Mutex("y").WithMaxHold(2 * time.Second))
		l.Cut()
		<-short.Context().Done()
		if err := g.Extend(w.Timeout(time.Second), time.Hour); !errors.Is(err, context.DeadlineExceeded) || !g.Valid() {
			t.Errorf("%v, valid: %t", err, g.Valid())
		}
	})
}
