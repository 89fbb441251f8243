package lockapi_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
)

// The position is current and refers to the longest queue. Far back in a queue, it is the queue's
// length, even if a listing does not show that many waiters.
func TestPosition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(c.Mutex("x"))
		const before = api.ListedMax + 10
		ctx, leave := context.WithCancel(w.Ctx)
		var queue sync.WaitGroup
		for range before {
			p := other.Mutex("x").AcquireAsync(ctx)
			queue.Go(func() { <-p.Done() })
		}
		synctest.Wait()
		p := c.All(lockapi.Exclusive("free"), lockapi.Exclusive("x")).AcquireAsync(w.Ctx)
		w.WantPosition(p, before+1)
		last := c.Mutex("x").AcquireAsync(w.Ctx)
		w.WantPosition(last, before+2)
		w.WantPosition(p, before+2)
		leave()
		queue.Wait()
		w.WantPosition(p, 1)
		w.WantPosition(last, 2)
		w.Release(held)
		g := w.Granted(p)
		w.WantPosition(p, 0)
		w.WantPosition(last, 1)
		w.Release(g)
		w.Release(w.Granted(last))
		w.WantPosition(last, 0)
		if n := len(l.Executed(api.OpAbandon)); n != 0 {
			t.Errorf("%d abandons", n)
		}
		w.WantSettled(c, l)
	})
}

// Position queries get no response. The commands in flight never exceed the window, and the
// acquires keep waiting.
func TestPositionUnanswered(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		const n = api.WindowSize + 10
		var all []*lockapi.Pending
		for range n {
			all = append(all, c.Mutex("x").AcquireAsync(w.Ctx))
		}
		synctest.Wait()
		l.Cut()
		l.Forget()
		var beside sync.WaitGroup
		end := time.Now().Add(time.Second)
		for _, p := range all {
			beside.Go(func() {
				if _, err := p.Position(w.Timeout(time.Second)); !errors.Is(err, lockapi.ErrUnavailable) ||
					!errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v; want ErrUnavailable and the context's error", err)
				}
			})
		}
		beside.Wait()
		together := map[api.Seq]bool{}
		for _, s := range l.Sent(api.OpAcquire) {
			if s.At.Before(end) { // later, the first ones time out and free their sequence numbers
				together[s.Seq] = true
			}
		}
		if len(together) > api.WindowSize {
			t.Errorf("%d commands were in flight together", len(together))
		}
		l.Heal()
		for _, p := range all {
			w.wantPending(p)
		}
		w.Release(held)
		for _, p := range all {
			beside.Go(func() { w.Release(w.Granted(p)) })
		}
		beside.Wait()
		w.WantIdle("x")
		w.WantWindowKept(l)
	})
}
