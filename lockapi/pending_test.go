package lockapi_test

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
)

// granted is the grant of a pending acquire that must succeed.
func (w *world) granted(p *lockapi.Pending) *lockapi.Grant {
	w.t.Helper()
	g, err := p.Result()
	if err != nil {
		w.t.Error(err)
		runtime.Goexit() // Fatal is for the test's own goroutine
	}
	if !g.Valid() {
		w.t.Errorf("%q is not valid", g.Name)
	}
	return g
}

// wantPending fails if the acquire has ended.
func (w *world) wantPending(p *lockapi.Pending) {
	w.t.Helper()
	synctest.Wait()
	select {
	case <-p.Done():
		_, err := p.Result()
		w.t.Fatalf("it has ended: %v", err)
	default:
	}
}

// Every kind of lock can be acquired in the background, with the same exclusion.
func TestAcquireAsync(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.client(lockapi.Options{})
		rw := c.RWMutex("x")
		one, two := w.granted(rw.RAcquireAsync(w.ctx)), w.granted(rw.RAcquireAsync(w.ctx))
		writer := rw.AcquireAsync(w.ctx)
		w.wantPending(writer)
		w.release(one)
		w.wantPending(writer)
		w.release(two)
		w.release(w.granted(writer))
		permits := w.granted(c.Semaphore("s", 3).AcquireAsync(w.ctx, 2))
		all := c.All(lockapi.Exclusive("x"), lockapi.Permits("s", 2, 3)).AcquireAsync(w.ctx)
		w.wantPending(all)
		w.release(permits)
		w.release(w.granted(all))
		w.release(w.granted(c.Mutex("x").AcquireAsync(w.ctx)))
		w.wantIdle("x")
		w.wantIdle("s")
	})
}

func TestAcquireAsyncRefusals(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		for name, p := range map[string]*lockapi.Pending{
			"no name":          c.Mutex("").AcquireAsync(w.ctx),
			"no names":         c.All().AcquireAsync(w.ctx),
			"negative permits": c.Semaphore("s", 3).AcquireAsync(w.ctx, -1),
			"too many permits": c.Semaphore("s", 1<<40).AcquireAsync(w.ctx, 1),
		} {
			if _, err := p.Result(); !errors.Is(err, lockapi.ErrInvalid) {
				t.Errorf("%s: %v", name, err)
			}
			if n, err := p.Position(w.ctx); n != 0 || err != nil {
				t.Errorf("%s: position %d, %v", name, n, err)
			}
			p.Cancel()
		}
		if len(l.sent()) != 0 {
			t.Error("something was sent")
		}
	})
}

// Cancel leaves neither a hold nor a place, whatever state the acquire is in.
func TestCancelInEveryState(t *testing.T) {
	for name, stage := range map[string]func(w *world, l *line, held *lockapi.Grant, p *lockapi.Pending){
		"just started": func(*world, *line, *lockapi.Grant, *lockapi.Pending) {},
		"queued":       func(w *world, _ *line, _ *lockapi.Grant, p *lockapi.Pending) { w.wantPending(p) },
		"granted, and the client does not know": func(w *world, l *line, held *lockapi.Grant, p *lockapi.Pending) {
			w.wantPending(p)
			l.behave(nil, func(fsm.Outcome) bool { return false })
			w.release(held)
			w.wantPending(p)
		},
		"granted, and nobody has asked": func(w *world, _ *line, held *lockapi.Grant, p *lockapi.Pending) {
			w.release(held)
			<-p.Done()
		},
		"the session has ended": func(w *world, l *line, _ *lockapi.Grant, p *lockapi.Pending) {
			w.wantPending(p)
			l.cut()
			time.Sleep(2 * ttl)
			l.heal()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.client(lockapi.Options{})
				other, _ := w.client(lockapi.Options{})
				held := w.acquire(other.Mutex("x"))
				p := c.Mutex("x").AcquireAsync(w.ctx)
				stage(w, l, held, p)
				p.Cancel() // and nobody asks for the result
				time.Sleep(time.Second)
				w.release(held)
				w.wantIdle("x")
			})
			inWorld(t, func(t *testing.T, w *world) {
				other, _ := w.client(lockapi.Options{})
				c, l := w.client(lockapi.Options{})
				held := w.acquire(other.Mutex("x"))
				p := c.Mutex("x").AcquireAsync(w.ctx)
				stage(w, l, held, p)
				p.Cancel()
				if g, err := p.Result(); g != nil || !errors.Is(err, context.Canceled) || errors.Is(err, lockapi.ErrUnknown) {
					t.Errorf("%v, %v", g, err)
				}
				if v := w.show("x"); len(v.Waiters) > 0 || len(v.Holders) > 0 && v.Holders[0].Session != fsm.SessionID(other.Session()) {
					t.Errorf("when Result has returned: %+v", v)
				}
				w.release(held)
				w.wantIdle("x")
			})
		})
	}
}

// Cancel and the grant come at the same moment. One of Result and Cancel has the grant, and
// the lock is never left held.
func TestCancelBesideTheGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.client(lockapi.Options{})
		c, _ := w.client(lockapi.Options{})
		for range 1000 {
			held := w.acquire(other.Mutex("x"))
			p := c.Mutex("x").AcquireAsync(w.ctx)
			synctest.Wait()
			var beside sync.WaitGroup
			beside.Go(func() { w.release(held) })
			beside.Go(p.Cancel)
			beside.Go(func() {
				g, err := p.Result()
				if (g == nil) == (err == nil) {
					t.Errorf("%v, %v", g, err)
				}
				w.release(g)
			})
			beside.Wait()
			if v := w.show("x"); v.Kind != 0 {
				t.Fatalf("%+v", v)
			}
		}
	})
}

// A Cancel that is deferred does not release the grant that Result has returned.
func TestCancelAfterResult(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.client(lockapi.Options{})
		p := c.Mutex("x").AcquireAsync(w.ctx)
		g := w.granted(p)
		p.Cancel()
		synctest.Wait()
		if again, err := p.Result(); again != g || err != nil || !g.Valid() {
			t.Errorf("%v, %v", again, err)
		}
		w.release(g)
	})
}

// The answer with the grant is on its way when the acquire is cancelled, and nobody asks for the
// result.
func TestCancelBeforeTheAnswer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		w.release(w.acquire(c.Mutex("warm")))
		cancelled := make(chan struct{})
		l.behave(func(_ context.Context, c fsm.Command, pass pass) (fsm.Result, error) {
			r, err := pass()
			if c.Op == fsm.OpAcquire {
				<-cancelled
			}
			return r, err
		}, nil)
		p := c.Mutex("x").AcquireAsync(w.ctx)
		w.wantPending(p)
		p.Cancel()
		close(cancelled)
		<-p.Done()
		w.wantIdle("x")
	})
}

// The service does not answer. Done closes only when it is certain that nothing remains.
func TestPendingEndsWithCertainty(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{TTL: time.Hour})
		w.release(w.acquire(c.Mutex("warm")))
		l.behave(func(ctx context.Context, c fsm.Command, pass pass) (fsm.Result, error) {
			if c.Op == fsm.OpAcquire {
				_, _ = pass()
			}
			return hang(ctx)
		}, nil)
		p := c.Mutex("x").AcquireAsync(w.timeout(time.Second))
		time.Sleep(time.Minute)
		w.wantPending(p)
		if v := w.show("x"); len(v.Holders) != 1 {
			t.Fatalf("it was to be granted: %+v", v)
		}
		l.heal()
		if _, err := p.Result(); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, lockapi.ErrUnknown) {
			t.Error(err)
		}
		w.wantIdle("x")
	})
}

// A cancelled acquire may still hold the lock when its client is closed without an answer. That
// is said, and not that nothing remains.
func TestPendingWithoutCertainty(t *testing.T) {
	for range 50 {
		inWorld(t, func(t *testing.T, w *world) {
			c, l := w.client(lockapi.Options{})
			w.release(w.acquire(c.Mutex("warm")))
			l.behave(func(ctx context.Context, c fsm.Command, pass pass) (fsm.Result, error) {
				if c.Op == fsm.OpAcquire {
					_, _ = pass()
				}
				return hang(ctx)
			}, nil)
			p := c.Mutex("x").AcquireAsync(w.ctx)
			synctest.Wait()
			p.Cancel()
			w.wantPending(p)
			closed := c.Close(w.timeout(time.Second))
			if _, err := p.Result(); !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(closed, lockapi.ErrUnknown) {
				t.Fatalf("result: %v; close: %v", err, closed)
			}
			w.clients = nil // it is closed
		})
	}
}

// The session ends while an acquire waits: it queues again, and Position knows.
func TestPendingOutlivesItsSession(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.client(lockapi.Options{})
		c, l := w.client(lockapi.Options{})
		held := w.acquire(other.Mutex("x"))
		p := c.Mutex("x").AcquireAsync(w.ctx)
		w.wantPosition(p, 1)
		session := c.Session()
		l.cut()
		place := make(chan int)
		go func() {
			n, _ := p.Position(w.ctx)
			place <- n
		}()
		time.Sleep(2 * ttl)
		next := other.Mutex("x").AcquireAsync(w.ctx)
		w.wantPosition(next, 1)
		l.heal()
		if n := <-place; n != 2 || c.Session() == session {
			t.Errorf("place %d in session %d after %d", n, c.Session(), session)
		}
		w.release(held)
		w.release(w.granted(next))
		w.release(w.granted(p))
	})
}

func TestPendingWhileClosing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.client(lockapi.Options{})
		held := w.acquire(other.Mutex("x"))
		c, _ := w.client(lockapi.Options{})
		waits, free := c.Mutex("x").AcquireAsync(w.ctx), c.Mutex("y").AcquireAsync(w.ctx)
		w.wantPosition(waits, 1)
		<-free.Done()
		if err := c.Close(w.ctx); err != nil {
			t.Error(err)
		}
		for _, p := range []*lockapi.Pending{waits, c.Mutex("x").AcquireAsync(w.ctx)} {
			if _, err := p.Result(); !errors.Is(err, lockapi.ErrClosed) {
				t.Error(err)
			}
		}
		free.Cancel()
		w.wantIdle("y")
		w.release(held)
		w.wantIdle("x")
	})
}
