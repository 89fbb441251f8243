package session_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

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
