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

// wantPending fails if the acquire has ended.
func (w *world) wantPending(p *lockapi.Pending) {
	w.T.Helper()
	synctest.Wait()
	select {
	case <-p.Done():
		_, err := p.Result()
		w.T.Fatalf("it has ended: %v", err)
	default:
	}
}

// Every kind of lock can be acquired in the background, with the same exclusion.
func TestAcquireAsync(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		rw := c.RWMutex("x")
		one, two := w.Granted(rw.RAcquireAsync(w.Ctx)), w.Granted(rw.RAcquireAsync(w.Ctx))
		writer := rw.AcquireAsync(w.Ctx)
		w.wantPending(writer)
		w.Release(one)
		w.wantPending(writer)
		w.Release(two)
		w.Release(w.Granted(writer))
		permits := w.Granted(c.Semaphore("s", 3).AcquireAsync(w.Ctx, 2))
		all := c.All(lockapi.Exclusive("x"), lockapi.Permits("s", 2, 3)).AcquireAsync(w.Ctx)
		w.wantPending(all)
		w.Release(permits)
		w.Release(w.Granted(all))
		w.Release(w.Granted(c.Mutex("x").AcquireAsync(w.Ctx)))
		w.WantIdle("x")
		w.WantIdle("s")
	})
}

func TestAcquireAsyncRefusals(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		for name, p := range map[string]*lockapi.Pending{
			"no name":          c.Mutex("").AcquireAsync(w.Ctx),
			"no names":         c.All().AcquireAsync(w.Ctx),
			"negative permits": c.Semaphore("s", 3).AcquireAsync(w.Ctx, -1),
			"too many permits": c.Semaphore("s", 1<<40).AcquireAsync(w.Ctx, 1),
		} {
			if _, err := p.Result(); !errors.Is(err, lockapi.ErrInvalid) {
				t.Errorf("%s: got %v; want ErrInvalid", name, err)
			}
			if n, err := p.Position(w.Ctx); n != 0 || err != nil {
				t.Errorf("%s: position %d, %v", name, n, err)
			}
			p.Cancel()
		}
		if len(l.Sent()) != 0 {
			t.Error("something was sent")
		}
	})
}

// Cancel leaves neither a hold nor a queue position, whatever state the acquire is in.
func TestCancelInEveryState(t *testing.T) {
	for name, stage := range map[string]func(w *world, l *sessiontest.Line, held *lockapi.Grant, p *lockapi.Pending){
		"just started": func(*world, *sessiontest.Line, *lockapi.Grant, *lockapi.Pending) {},
		"queued":       func(w *world, _ *sessiontest.Line, _ *lockapi.Grant, p *lockapi.Pending) { w.wantPending(p) },
		"granted, and the client does not know": func(w *world, l *sessiontest.Line, held *lockapi.Grant,
			p *lockapi.Pending) {
			w.wantPending(p)
			l.Behave(nil, func(api.Outcome) bool { return false })
			w.Release(held)
			w.wantPending(p)
		},
		"granted, and Result not called": func(w *world, _ *sessiontest.Line, held *lockapi.Grant, p *lockapi.Pending) {
			w.Release(held)
			<-p.Done()
		},
		"the session has ended": func(w *world, l *sessiontest.Line, _ *lockapi.Grant, p *lockapi.Pending) {
			w.wantPending(p)
			l.Cut()
			time.Sleep(2 * ttl)
			l.Heal()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.Client(lockapi.Options{})
				other, _ := w.Client(lockapi.Options{})
				held := w.Acquire(other.Mutex("x"))
				p := c.Mutex("x").AcquireAsync(w.Ctx)
				stage(w, l, held, p)
				p.Cancel() // without a call to Result
				time.Sleep(time.Second)
				w.Release(held)
				w.WantIdle("x")
			})
			inWorld(t, func(t *testing.T, w *world) {
				other, _ := w.Client(lockapi.Options{})
				c, l := w.Client(lockapi.Options{})
				held := w.Acquire(other.Mutex("x"))
				p := c.Mutex("x").AcquireAsync(w.Ctx)
				stage(w, l, held, p)
				p.Cancel()
				if g, err := p.Result(); g != nil || !errors.Is(err, context.Canceled) || errors.Is(err, lockapi.ErrUnknown) {
					t.Errorf("got %v, %v; want no grant and context.Canceled, and not ErrUnknown", g, err)
				}
				if v := w.Show("x"); len(v.Waiters) > 0 || len(v.Holders) > 0 &&
					v.Holders[0].Session != api.SessionID(other.Session()) {
					t.Errorf("when Result has returned: %+v", v)
				}
				w.Release(held)
				w.WantIdle("x")
			})
		})
	}
}

// Cancel races with the grant. Exactly one of Result and Cancel gets it, and the lock is never
// leaked.
func TestCancelRacesWithGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		c, _ := w.Client(lockapi.Options{})
		for range 1000 {
			held := w.Acquire(other.Mutex("x"))
			p := c.Mutex("x").AcquireAsync(w.Ctx)
			synctest.Wait()
			var beside sync.WaitGroup
			beside.Go(func() { w.Release(held) })
			beside.Go(p.Cancel)
			beside.Go(func() {
				g, err := p.Result()
				if (g == nil) == (err == nil) {
					t.Errorf("got %v, %v; want either a grant or an error", g, err)
				}
				w.Release(g)
			})
			beside.Wait()
			if v := w.Show("x"); v.Kind != 0 {
				t.Fatalf("got %+v; want a free lock", v)
			}
		}
	})
}

// A deferred Cancel does not release a grant that Result has returned.
func TestCancelAfterResult(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		p := c.Mutex("x").AcquireAsync(w.Ctx)
		g := w.Granted(p)
		p.Cancel()
		synctest.Wait()
		if again, err := p.Result(); again != g || err != nil || !g.Valid() {
			t.Errorf("got %v, %v; want the same valid grant", again, err)
		}
		w.Release(g)
	})
}

// The grant is in flight when the acquire is canceled, and Result is never called.
func TestCancelBeforeResponse(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		canceled := make(chan struct{})
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpAcquire {
				<-canceled
			}
			return r, err
		}, nil)
		p := c.Mutex("x").AcquireAsync(w.Ctx)
		w.wantPending(p)
		p.Cancel()
		close(canceled)
		<-p.Done()
		w.WantIdle("x")
	})
}

// The service does not respond. Done closes only when it is certain that nothing remains.
func TestPendingEndsWithCertainty(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{TTL: time.Hour})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAcquire {
				_, _ = pass()
			}
			return sessiontest.Hang(ctx)
		}, nil)
		p := c.Mutex("x").AcquireAsync(w.Timeout(time.Second))
		time.Sleep(time.Minute)
		w.wantPending(p)
		if v := w.Show("x"); len(v.Holders) != 1 {
			t.Fatalf("it was to be granted: %+v", v)
		}
		l.Heal()
		if _, err := p.Result(); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want the context's error, and not ErrUnknown", err)
		}
		w.WantIdle("x")
	})
}

// A canceled acquire might still hold the lock when its client is closed without a response. The
// error says so.
func TestPendingWithoutCertainty(t *testing.T) {
	for range 50 {
		inWorld(t, func(t *testing.T, w *world) {
			c, l := w.Client(lockapi.Options{})
			w.Release(w.Acquire(c.Mutex("warm")))
			l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				if c.Op == api.OpAcquire {
					_, _ = pass()
				}
				return sessiontest.Hang(ctx)
			}, nil)
			p := c.Mutex("x").AcquireAsync(w.Ctx)
			synctest.Wait()
			p.Cancel()
			w.wantPending(p)
			closed := c.Close(w.Timeout(time.Second))
			if _, err := p.Result(); !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(closed, lockapi.ErrUnknown) {
				t.Fatalf("result: %v; close: %v", err, closed)
			}
			w.Clients = nil // it is closed
		})
	}
}

// The session ends while an acquire waits. The acquire requeues, and Position reflects that.
func TestPendingOutlivesItsSession(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		c, l := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		p := c.Mutex("x").AcquireAsync(w.Ctx)
		w.WantPosition(p, 1)
		session := c.Session()
		l.Cut()
		place := make(chan int)
		go func() {
			n, _ := p.Position(w.Ctx)
			place <- n
		}()
		time.Sleep(2 * ttl)
		next := other.Mutex("x").AcquireAsync(w.Ctx)
		w.WantPosition(next, 1)
		l.Heal()
		if n := <-place; n != 2 || c.Session() == session {
			t.Errorf("place %d in session %d after %d", n, c.Session(), session)
		}
		w.Release(held)
		w.Release(w.Granted(next))
		w.Release(w.Granted(p))
	})
}

func TestPendingWhileClosing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, _ := w.Client(lockapi.Options{})
		waits, free := c.Mutex("x").AcquireAsync(w.Ctx), c.Mutex("y").AcquireAsync(w.Ctx)
		w.WantPosition(waits, 1)
		<-free.Done()
		assert.NoError(t, c.Close(w.Ctx))
		for _, p := range []*lockapi.Pending{waits, c.Mutex("x").AcquireAsync(w.Ctx)} {
			if _, err := p.Result(); !errors.Is(err, lockapi.ErrClosed) {
				t.Errorf("got %v; want ErrClosed", err)
			}
		}
		free.Cancel()
		w.WantIdle("y")
		w.Release(held)
		w.WantIdle("x")
	})
}
