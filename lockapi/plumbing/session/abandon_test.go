package session_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// A context ends while the acquire waits in the queue.
//
//fault:canceled-acquire-stays
func TestCanceledWaitLeavesQueue(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, _ := w.Client(lockapi.Options{})
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("x").Acquire(ctx)
			failed <- err
		}()
		synctest.Wait()
		if v := w.Show("x"); len(v.Waiters) != 1 {
			t.Fatalf("not waiting: %+v", v)
		}
		cancel()
		err := <-failed
		if !errors.Is(err, context.Canceled) || !errors.Is(err, lockapi.ErrNotAcquired) ||
			errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("error %v", err)
		}
		if v := w.Show("x"); len(v.Waiters) != 0 {
			t.Errorf("still waiting: %+v", v)
		}
		w.Release(held)
		w.WantIdle("x")
	})
}

// The state machine ends the wait, too, so that a client that dies does not stay in the queue.
func TestMachineEndsWaitAtDeadline(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("x").Acquire(ctx)
			failed <- err
		}()
		synctest.Wait()
		l.Cut()
		start := time.Now()
		err := <-failed
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("error %v", err)
		}
		if d := time.Since(start); d != 2*time.Second+sessiontest.Grace {
			t.Errorf("returned after %v", d)
		}
		w.WantNoWaiters("x")
	})
}

// The service cannot be reached when the context ends. Whatever the state of the acquire, it
// is withdrawn once the connection works again.
func TestAbandonContinuesInBackground(t *testing.T) {
	for name, c := range map[string]struct {
		held bool // by another client, so that the acquire queues
		pass bool // the acquire reaches the state machine, its response is lost
	}{
		"never arrived": {},
		"granted":       {pass: true},
		"queued":        {pass: true, held: true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				other, _ := w.Client(lockapi.Options{})
				c1, l := w.Client(lockapi.Options{})
				w.Release(w.Acquire(c1.Mutex("warm")))
				var held *lockapi.Grant
				if c.held {
					held = w.Acquire(other.Mutex("x"))
				}
				l.Behave(func(_ context.Context, cmd api.Command, pass sessiontest.Pass) (api.Result, error) {
					if c.pass && cmd.Op == api.OpAcquire {
						_, _ = pass()
					}
					return api.Result{}, sessiontest.ErrLine
				}, func(api.Outcome) bool { return false })
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				start := time.Now()
				_, err := c1.Mutex("x").Acquire(ctx)
				if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, lockapi.ErrUnknown) {
					t.Errorf("error %v", err)
				}
				if d := time.Since(start); d > time.Second+sessiontest.Grace {
					t.Errorf("returned after %v", d)
				}
				time.Sleep(time.Second)
				session := c1.Session()
				l.Heal()
				time.Sleep(time.Second)
				if held != nil {
					w.WantNoWaiters("x")
					w.Release(held)
				}
				w.WantIdle("x")
				if c1.Session() != session {
					t.Error("it cost the session")
				}
			})
		})
	}
}

// The abandon overtakes its acquire, which reaches the state machine after the client has forgotten
// it.
func TestAbandonOvertakesItsAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		var late atomic.Pointer[sessiontest.Pass]
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAcquire && c.Specs[0].Name == "x" {
				late.Store(&pass)
				return sessiontest.Hang(ctx)
			}
			return pass()
		}, nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Mutex("x").Acquire(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, lockapi.ErrUnknown) ||
			errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("error %v", err)
		}
		for range 3 {
			if r, err := (*late.Load())(); err != nil || r.Status == api.StatusOK || r.Status == api.StatusQueued {
				t.Errorf("the late acquire: %+v, %v", r, err)
			}
			w.WantIdle("x")
			w.Release(w.Acquire(c.Mutex("later"))) // advances the mark
		}
	})
}

// The grant event is in flight when the wait is abandoned, and is acknowledged before the abandon
// arrives. Its MinHold does not apply, since the application never held the lock.
func TestGrantThatCrossesItsAbandon(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("x").WithMinHold(time.Hour).Acquire(ctx)
			failed <- err
		}()
		synctest.Wait()
		open := make(chan struct{})
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAbandon {
				<-open
			}
			return pass()
		}, nil)
		cancel()
		if err := <-failed; !errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("error %v", err)
		}
		w.Release(held)
		w.Release(w.Acquire(c.Mutex("y"))) // acknowledges
		synctest.Wait()                    // until it has released the grant
		close(open)
		w.WantIdle("x")
	})
}

// An acquire with a MinHold finds its session gone. If that took a TTL, an earlier attempt might
// have been granted, and a retry would wait for its min hold. Otherwise the client retries
// immediately, because the session was not new.
func TestMinHoldOfALostSession(t *testing.T) {
	for after, want := range map[time.Duration]error{ttl - 1: nil, ttl: lockapi.ErrUnknown} {
		inWorld(t, func(t *testing.T, w *world) {
			c, l := w.Client(lockapi.Options{})
			w.Release(w.Acquire(c.Mutex("warm")))
			time.Sleep(time.Second)
			l.Behave(func(_ context.Context, cmd api.Command, pass sessiontest.Pass) (api.Result, error) {
				if cmd.Op == api.OpAcquire && cmd.Session == 1 {
					time.Sleep(after)
					return api.Result{Status: api.StatusSessionGone}, nil
				}
				return pass()
			}, nil)
			_, err := c.Mutex("x").WithMinHold(time.Hour).Acquire(w.Ctx)
			if !errors.Is(err, want) || errors.Is(err, lockapi.ErrNotAcquired) || w.Now() != time.Second+after {
				t.Errorf("gone after %v: %v at %v", after, err, w.Now())
			}
		})
	}
}

// A client closes while a grant is in flight. The application never held the lock, so no MinHold
// blocks the next client.
func TestMinHoldOfAnUnansweredAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Behave(func(ctx context.Context, cmd api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if cmd.Op == api.OpAcquire {
				<-ctx.Done()
				return api.Result{}, sessiontest.ErrLine
			}
			return r, err
		}, nil)
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("x").WithMinHold(time.Hour).TryAcquire(t.Context())
			failed <- err
		}()
		synctest.Wait()
		assert.NoError(t, c.Close(t.Context()))
		if err := <-failed; !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("error %v", err)
		}
		next, _ := w.Client(lockapi.Options{})
		w.Release(w.Take(next.Mutex("x").TryAcquire))
	})
}

// An acquire that was not sent returns a different error from one that might have been.
func TestNeverSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		down := func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
			return api.Result{}, lockapi.ErrUnavailable
		}
		for _, what := range []string{"no session", "with a session"} {
			l.Behave(down, nil)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := c.Mutex("x").Acquire(ctx)
			cancel()
			if !errors.Is(err, lockapi.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) ||
				errors.Is(err, lockapi.ErrUnknown) {
				t.Errorf("%s: got %v; want ErrUnavailable and the context's error, and not ErrUnknown", what, err)
			}
			l.Heal()
			w.Release(w.Acquire(c.Mutex("y")))
			w.WantIdle("x")
		}
		if n := len(l.Sent(api.OpAbandon)); n != 0 {
			t.Errorf("%d abandons of what was never sent", n)
		}
		// The client does not retry a permanent rejection.
		refusal := errors.New("no such thing here")
		l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) { return api.Result{}, refusal },
			nil)
		if _, err := c.Mutex("x").Acquire(t.Context()); !errors.Is(err, refusal) {
			t.Errorf("refused by the backend: %v", err)
		}
		l.Heal()
		w.Release(w.Acquire(c.Mutex("y")))
	})
}

func TestEndedContext(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := c.Mutex("x").Acquire(ctx); !errors.Is(err, context.Canceled) || len(l.Sent()) != 0 {
			t.Errorf("%v after %d commands", err, len(l.Sent()))
		}
		// But Release releases.
		g := w.Acquire(c.Mutex("x"))
		assert.NoError(t, g.Release(ctx), "release with a context that has ended")
		w.WantIdle("x")
	})
}

func TestReleaseWithoutResponse(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		l.Cut()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		err := g.Release(ctx)
		if !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("release: %v", err)
		}
		if d := time.Since(start); d > time.Second+sessiontest.Grace {
			t.Errorf("returned after %v", d)
		}
		if g.Valid() {
			t.Error("valid while it is being released")
		}
		var wg sync.WaitGroup
		for range 3 { // every further call waits for the same result
			wg.Go(func() { w.Release(g) })
		}
		synctest.Wait()
		l.Heal()
		wg.Wait()
		w.WantIdle("x")
		if n := len(l.Executed(api.OpRelease)); n != 1 {
			t.Errorf("%d releases", n)
		}
		w.Release(g)
	})
}

// holdMany acquires many locks and returns a function that releases them. If acquires are waiting
// for a sequence number by then, one of them goes before any further release or withdrawal.
func (w *world) holdMany(c *lockapi.Client) (releaseAll func()) {
	grants := make([]*lockapi.Grant, api.WindowSize/8)
	for i := range grants {
		grants[i] = w.Acquire(c.Mutex(fmt.Sprint("many/", i)))
	}
	return func() {
		for _, g := range grants {
			w.Release(g)
		}
	}
}

// Unanswered acquires fill the window and are canceled, while another acquire waits for a number
// and is next. If the withdrawals waited behind it, no slot would ever become free.
func TestAbandonBehindAWaitingAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		releaseAll := w.holdMany(c)
		l.LoseAcquireResponses()
		ctx, cancel := context.WithCancel(w.Ctx)
		var canceled, patient sync.WaitGroup
		for range api.WindowSize {
			canceled.Go(func() { _, _ = c.Mutex("x").Acquire(ctx) })
		}
		synctest.Wait()
		patient.Go(func() {
			ctx, cancel := context.WithTimeout(w.Ctx, time.Minute)
			defer cancel()
			if _, err := c.Mutex("y").Acquire(ctx); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		releaseAll()
		cancel()
		canceled.Wait()
		l.Heal()
		patient.Wait()
		time.Sleep(2 * time.Second)
		w.WantIdle("x")
	})
}

// Unanswered acquires fill the window and are all canceled. The abandons find no free slot, and
// must not wait for each other.
func TestAbandonWithAFullWindow(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Cut()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var wg sync.WaitGroup
		for range 2 * api.WindowSize {
			wg.Go(func() {
				if _, err := c.Mutex("x").Acquire(ctx); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("error %v", err)
				}
			})
		}
		wg.Wait()
		session := c.Session()
		l.Heal()
		w.Release(w.Acquire(c.Mutex("y")))
		time.Sleep(2 * time.Second)
		w.WantIdle("x")
		if c.Session() != session {
			t.Error("it cost the session")
		}
		w.WantWindowKept(l)
	})
}

// ErrNotAcquired means that another owner holds the lock, so an application can leave its work to
// the holder. It must not be returned without a response: there might be no holder.
func TestNotAcquiredNeedsResponse(t *testing.T) {
	for _, test := range []struct {
		name  string
		stage func(w *world, c *lockapi.Client, l *sessiontest.Line) (ctx context.Context, name string)
		told  bool  // the service responded that it is held
		want  error // another error that must match
	}{
		{"the context had ended before", endedBefore, false, nil},
		{"what was held has expired, and no node responds", lapsedAndCut, false, lockapi.ErrUnavailable},
		{"the window is full of commands without a response", fullAndCut, false, lockapi.ErrUnavailable},
		{"it was withdrawn before it was answered", withdrawnUnanswered, false, nil},
		{"it was granted after its context had ended", grantedTooLate, false, nil},
		{"it was granted, and never valid", grantedAndNeverValid, false, nil},
		{"its session is gone with whatever it had come to", goneUnanswered, false, nil},
		{"it stood in the queue", queuedUntilTheEnd, true, nil},
		{"it was refused in the last moment", busyInTheLastMoment, true, nil},
	} {
		for call, acquire := range map[string]func(*lockapi.Mutex, context.Context) (*lockapi.Grant, error){
			"acquire": (*lockapi.Mutex).Acquire, "try": (*lockapi.Mutex).TryAcquire,
		} {
			t.Run(call+": "+test.name, func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					c, l := w.Client(lockapi.Options{})
					ctx, name := test.stage(w, c, l)
					g, err := acquire(c.Mutex(name), ctx)
					if g != nil || errors.Is(err, lockapi.ErrNotAcquired) != test.told || errors.Is(err, lockapi.ErrUnknown) {
						t.Errorf("%v, %v; told by the machine: %v", g, err, test.told)
					}
					for _, kind := range []error{lockapi.ErrUnavailable, lockapi.ErrLost} {
						if errors.Is(err, kind) != (kind == test.want) {
							t.Errorf("%v, not also %v", err, test.want)
						}
					}
					if ended := ctx.Err(); ended != nil && !errors.Is(err, ended) && !test.told {
						t.Errorf("%v, not %v", err, ended)
					}
				})
			})
		}
	}
}

func endedBefore(w *world, c *lockapi.Client, _ *sessiontest.Line) (context.Context, string) {
	ctx, cancel := context.WithCancel(w.Ctx)
	cancel()
	return ctx, "x"
}

func lapsedAndCut(w *world, c *lockapi.Client, l *sessiontest.Line) (context.Context, string) {
	g := w.Acquire(c.Mutex("held"))
	l.Cut()
	<-g.Done()
	return w.Timeout(2 * time.Second), "x"
}

func fullAndCut(w *world, c *lockapi.Client, l *sessiontest.Line) (context.Context, string) {
	w.Release(w.Acquire(c.Mutex("warm")))
	l.Cut()
	ctx, cancel := context.WithCancel(w.Ctx)
	var under sync.WaitGroup
	for i := range api.WindowSize {
		under.Go(func() { _, _ = c.Mutex(fmt.Sprint("other ", i)).Acquire(ctx) })
	}
	synctest.Wait()
	w.T.Cleanup(func() {
		cancel()
		under.Wait()
	})
	return w.Timeout(time.Second), "x"
}

// withdrawnUnanswered responds only to the abandon.
func withdrawnUnanswered(w *world, c *lockapi.Client, l *sessiontest.Line) (context.Context, string) {
	w.Release(w.Acquire(c.Mutex("warm")))
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if c.Op == api.OpAcquire {
			return sessiontest.Hang(ctx)
		}
		return pass()
	}, nil)
	return w.Timeout(time.Second), "x"
}

// grantedTooLate responds just as the context ends.
func grantedTooLate(w *world, c *lockapi.Client, l *sessiontest.Line) (context.Context, string) {
	w.Release(w.Acquire(c.Mutex("warm")))
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if c.Op == api.OpAcquire {
			_, _ = pass()
			return sessiontest.Hang(ctx)
		}
		return pass()
	}, nil)
	return w.Timeout(time.Second), "x"
}

// grantedAndNeverValid responds so late that the session must be renewed first, and ignores
// renewals.
func grantedAndNeverValid(w *world, c *lockapi.Client, l *sessiontest.Line) (context.Context, string) {
	w.Release(w.Acquire(c.Mutex("warm")))
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if c.Op == api.OpRenew {
			return sessiontest.Hang(ctx)
		}
		r, err := pass()
		if c.Op == api.OpAcquire {
			time.Sleep(leaseDuration + ttl/20)
		}
		return r, err
	}, nil)
	return w.Timeout(ttl - 100*time.Millisecond), "x"
}

// goneUnanswered ends the session when the context ends.
func goneUnanswered(w *world, c *lockapi.Client, l *sessiontest.Line) (context.Context, string) {
	w.Release(w.Acquire(c.Mutex("warm")))
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		switch c.Op {
		case api.OpAcquire:
			return sessiontest.Hang(ctx)
		case api.OpAbandon:
			return api.Result{Status: api.StatusSessionGone}, nil
		default:
			return pass()
		}
	}, nil)
	return w.Timeout(time.Second), "x"
}

func queuedUntilTheEnd(w *world, c *lockapi.Client, _ *sessiontest.Line) (context.Context, string) {
	other, _ := w.Client(lockapi.Options{})
	w.Acquire(other.Mutex("x"))
	return w.Timeout(time.Second), "x"
}

// busyInTheLastMoment sends the response, busy or queued, when the context has ended.
func busyInTheLastMoment(w *world, c *lockapi.Client, l *sessiontest.Line) (context.Context, string) {
	other, _ := w.Client(lockapi.Options{})
	w.Acquire(other.Mutex("x"))
	w.Release(w.Acquire(c.Mutex("warm")))
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		r, err := pass()
		if c.Op == api.OpAcquire {
			<-ctx.Done()
		}
		return r, err
	}, nil)
	return w.Timeout(time.Second), "x"
}
