package lockapi_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/transport/agent"
)

// An earlier value whose outcome is unknown does not come back after a later one: that waits until the first is no longer under way.
func TestValuesDoNotComeBack(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		g := w.acquire(c.Mutex("x"))
		arrives := make(chan struct{})
		l.behave(func(ctx context.Context, c fsm.Command, pass pass) (fsm.Result, error) {
			if c.Body != "first" {
				return pass()
			}
			late := make(chan fsm.Result, 1)
			go func() { // it is on its way, whatever becomes of its sender
				<-arrives
				r, _ := pass()
				late <- r
			}()
			select {
			case r := <-late:
				return r, nil
			case <-ctx.Done():
				return fsm.Result{}, errors.Join(errLine, ctx.Err())
			}
		}, nil)
		ctx, cancel := context.WithTimeout(w.ctx, time.Second)
		defer cancel()
		if err := g.Store(ctx, "first"); !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
		other := w.acquire(c.Mutex("y"))
		if err := other.Store(w.ctx, "of another lock"); err != nil { // it does not wait
			t.Error(err)
		}
		time.AfterFunc(time.Second, func() { close(arrives) })
		if err := g.Store(w.ctx, "second"); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if v := w.show("x").Stored; v.Value != "second" {
			t.Errorf("%+v", v)
		}
	})
}

// Whoever has lost the lock is told so, and whether the value may be there.
func TestStoreOfALostGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		g := w.acquire(c.Mutex("x"))
		l.cut()
		if err := g.Store(w.ctx, "v"); !errors.Is(err, lockapi.ErrLost) || !errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("it was sent: %v", err)
		}
		if err := g.Store(w.ctx, "v"); !errors.Is(err, lockapi.ErrLost) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("it was not sent: %v", err)
		}
		l.heal()
		time.Sleep(ttl)

		g = w.acquire(c.Mutex("x"))
		a, _ := w.agent()
		l.behave(nil, func(fsm.Outcome) bool { return false }) // the loss is not heard
		if r, err := a.Force(w.ctx, "x", fsm.ReservedSession, 0, 0); err != nil || r.Status != fsm.StatusOK {
			t.Fatal(r, err)
		}
		if err := g.Store(w.ctx, "v"); !errors.Is(err, lockapi.ErrLost) || errors.Is(err, lockapi.ErrUnknown) || g.Valid() {
			t.Errorf("the service no longer has it: %v, valid %v", err, g.Valid())
		}
		l.heal()
		if v := w.show("x").Stored; v != (fsm.Stored{}) {
			t.Errorf("%+v", v)
		}
	})
}

// The answer to a value is lost, and then the session of the agent that has stored it. It is not stored again: there may be another one by then.
func TestAgentStoresAtMostOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.agent()
		b, _ := w.agent()
		nobody := agent.Beneficiary{}
		grant := w.gets(a, request(nobody, "x", 0), fsm.StatusOK).Grant
		l.behave(lostAnswer(fsm.OpStore), func(fsm.Outcome) bool { return false })
		done := make(chan error, 1)
		go func() {
			_, err := a.Store(w.ctx, nobody, "x", grant, "one", 0)
			done <- err
		}()
		time.Sleep(time.Second)
		if r, err := b.Store(w.ctx, nobody, "x", grant, "two", 0); err != nil || r.Status != fsm.StatusOK {
			t.Errorf("%+v, %v", r, err)
		}
		time.Sleep(2 * ttl)
		l.heal()
		if err := <-done; !errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("%v", err)
		}
		if v := w.show("x").Stored; v.Value != "two" {
			t.Errorf("%+v", v)
		}
		if r, err := b.Store(w.ctx, nobody, "x", grant, "late", 1); err != nil || r.Status != fsm.StatusLate {
			t.Errorf("%+v, %v", r, err)
		}
	})
}
