package remote

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// TestSecondCallerInheritsUnknown: three callers wait for the same command, and two give up,
// the first one first. Both get ErrUnknown if the command may have taken effect, though it was
// only sent for the first. The third gets the answer over the next link, and the command has
// taken effect once.
func TestSecondCallerInheritsUnknown(t *testing.T) {
	for name, unknown := range map[string]bool{"executed without an answer, then refused": true, "refused": false} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 2)
			b := w.open(Options{}, 0, 1)
			u := w.user(b, 1)
			until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
			refusing, c := w.nodes[0], u.acquire("x")
			full := &lockapi.OverloadError{What: "a queue: 1", RetryAfter: time.Minute}
			if unknown {
				refusing = w.nodes[1]
				w.nodes[0].setFault(notAnswering, nil)
			}
			refusing.setFault(refusingAcquires, full)
			before := w.nodes[0].commands()
			first := startWaiter(b, c)
			if unknown {
				until(t, "the command is sent", func() bool { return w.nodes[0].commands() > before })
				w.nodes[0].proxy.down(true)
			}
			until(t, "the command is refused", func() bool { return b.hasWaiters(c, 0, func(a *call) bool { return a.overload != nil }) })
			stays := startWaiter(b, c)
			until(t, "a second waits", func() bool { return b.hasWaiters(c, 1, nil) })
			next := startWaiter(b, c) // comes before stays in the list of callers
			until(t, "a third waits", func() bool { return b.hasWaiters(c, 2, nil) })
			for _, a := range []*waiter{first, next} {
				a.cancel()
				if <-a.done; !is(a.err, context.Canceled) || errors.Is(a.err, lockapi.ErrUnknown) != unknown ||
					errors.Is(a.err, lockapi.ErrUnavailable) == unknown || errors.Is(a.err, lockapi.ErrOverloaded) == unknown {
					t.Errorf("a caller that gives up: %v", a.err)
				}
			}
			refusing.setFault(healthy, nil)
			refusing.proxy.cut()
			if <-stays.done; stays.err != nil || stays.r.Status != fsm.StatusOK || stays.r.Count != 1 {
				t.Errorf("a caller that stays: %+v, %v", stays.r, stays.err)
			}
		})
	}
}

// TestSecondCallerGivesUp: of three callers that wait for the same command, one that was not
// the first gives up. The others get the answer, and it does not, since its call is recycled
// for another command.
func TestSecondCallerGivesUp(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	w.nodes[0].setFault(refusingAcquires, &lockapi.OverloadError{What: "a queue: 1", RetryAfter: time.Minute})
	c := u.acquire("x")
	var stay [2]*waiter
	stay[0] = startWaiter(b, c)
	until(t, "the command is refused", func() bool { return b.hasWaiters(c, 0, func(a *call) bool { return a.overload != nil }) })
	stay[1] = startWaiter(b, c)
	until(t, "a second waits", func() bool { return b.hasWaiters(c, 1, nil) })
	gone := startWaiter(b, c)
	until(t, "a third waits", func() bool { return b.hasWaiters(c, 2, nil) })
	gone.cancel()
	if <-gone.done; !is(gone.err, lockapi.ErrOverloaded, context.Canceled) || !b.hasWaiters(c, 1, nil) {
		t.Fatalf("the caller that gives up: %v", gone.err)
	}
	w.nodes[0].setFault(healthy, nil)
	w.nodes[0].proxy.cut()
	for _, a := range stay {
		if <-a.done; a.err != nil || a.r.Status != fsm.StatusOK {
			t.Errorf("a caller that stays: %+v, %v", a.r, a.err)
		}
	}
}

// TestEndedContext: if the context has ended before the call, nothing is sent, and the error
// says so.
func TestEndedContext(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for range 50 {
		if _, err := b.Do(ctx, u.acquire("x")); !is(err, lockapi.ErrUnavailable, context.Canceled) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("%v", err)
		}
	}
	u.do(u.release(1 << 40)) // comes after whatever was sent before
	if v, err := w.machine.Inspect(t.Context(), backend.Query{Name: "x"}); err != nil || v.Locks[0].Kind != 0 {
		t.Errorf("an acquire was sent: %+v, %v", v, err)
	}
}

// A waiter is a caller of Do in a goroutine.
type waiter struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when r and err are set
	r      fsm.Result
	err    error
}

// startWaiter sends c in a goroutine.
func startWaiter(b *Backend, c fsm.Command) *waiter {
	a := &waiter{done: make(chan struct{})}
	var ctx context.Context
	ctx, a.cancel = context.WithCancel(context.Background())
	go func() {
		defer close(a.done)
		defer a.cancel()
		a.r, a.err = b.Do(ctx, c)
	}()
	return a
}

// hasWaiters tells whether so many callers wait for c besides the first one, and whether the
// first one's call satisfies the condition; nil is any.
func (b *Backend) hasWaiters(c fsm.Command, others int, is func(*call) bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := b.inflight[c.Key()]
	if first == nil || is != nil && !is(first) {
		return false
	}
	for a := first.nextWaiter; a != nil; a = a.nextWaiter {
		if a.key != c.Key() {
			return false // it was recycled
		}
		others--
	}
	return others == 0
}
