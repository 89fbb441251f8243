package session_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// The sequence number of an unsent acquire or extension is settled.
func TestNeverSentIsSettled(t *testing.T) {
	down := func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
		return api.Result{}, lockapi.ErrUnavailable
	}
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		held := w.Take(c.Mutex("held").WithMaxHold(time.Hour).Acquire)
		for what, act := range map[string]func(context.Context) error{
			"acquire": func(ctx context.Context) error {
				_, err := c.Mutex("x").Acquire(ctx)
				return err
			},
			"extend": func(ctx context.Context) error { return held.Extend(ctx, 2*time.Hour) },
		} {
			l.Behave(down, nil)
			for range 5 {
				ctx, cancel := context.WithTimeout(w.Ctx, 100*time.Millisecond)
				if err := act(ctx); !errors.Is(err, lockapi.ErrUnavailable) || errors.Is(err, lockapi.ErrUnknown) {
					t.Errorf("%s: got %v; want ErrUnavailable, and not ErrUnknown", what, err)
				}
				cancel()
			}
			l.Heal()
			w.WantSettled(c, l)
		}
	})
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		held := w.Gets(a, sessiontest.Request(agent.Beneficiary{}, "x", 0), api.StatusOK)
		l.Behave(down, nil)
		for range 5 {
			ctx, cancel := context.WithTimeout(w.Ctx, 100*time.Millisecond)
			if _, err := a.Release(ctx, agent.Beneficiary{}, "x", held.Grant); !errors.Is(err, lockapi.ErrUnavailable) {
				t.Errorf("got %v; want ErrUnavailable", err)
			}
			cancel()
		}
		l.Heal()
		for range 2 {
			if _, err := a.Release(w.Ctx, agent.Beneficiary{}, "x", held.Grant); err != nil {
				t.Error(err)
			}
		}
		all := l.Executed(api.OpRelease)
		if last := all[len(all)-1]; last.Seq-last.Mark > 2 {
			t.Errorf("the mark stayed at %d while seq came to %d", last.Mark, last.Seq)
		}
	})
}

// Many commands wait for a sequence number, and their contexts end just as slots become free. The
// unused numbers are settled.
func TestNumberThatCameTooLate(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		for range 5 {
			open := make(chan struct{})
			l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				if c.Op == api.OpAcquire {
					<-open
				}
				return pass()
			}, nil)
			ctx, cancel := context.WithCancel(w.Ctx)
			ended := make(chan struct{})
			const asked = 2 * api.WindowSize
			for range asked {
				go func() {
					if g, err := c.RWMutex("x").RAcquire(ctx); err == nil {
						w.Release(g)
					}
					ended <- struct{}{}
				}()
			}
			synctest.Wait()
			go close(open)
			go cancel()
			for range asked {
				<-ended
			}
			l.Heal()
			time.Sleep(time.Second)
		}
		w.WantSettled(c, l)
		w.WantIdle("x")
	})
}

// An acquire on behalf of another was granted, and the response was lost. Its number is not
// settled until its abandon is answered, since the state machine finds the grant only by that
// number.
func TestAbandonedNumberStays(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		w.Gets(a, sessiontest.Request(agent.Beneficiary{}, "warm", 0), api.StatusOK)
		open := make(chan struct{})
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			switch {
			case c.Op == api.OpAcquire && c.Specs[0].Name == "x":
				_, _ = pass()
				return sessiontest.Hang(ctx)
			case c.Op == api.OpAbandon:
				select {
				case <-open:
				case <-ctx.Done():
					return api.Result{}, sessiontest.ErrLine
				}
			}
			return pass()
		}, nil)
		ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
		defer cancel()
		if _, err := a.Acquire(ctx, sessiontest.Request(w.Beneficiary(1), "x", 0)); !errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want ErrUnknown", err)
		}
		if v := w.Show("x"); len(v.Holders) != 1 {
			t.Fatalf("it was to be granted: %+v", v)
		}
		for range 3 { // the mark advances as far as it can
			w.Gets(a, sessiontest.Request(agent.Beneficiary{}, "warm", 0), api.StatusBusy)
		}
		close(open)
		w.WantIdle("x")
	})
}

// The response with a grant comes while the client is being closed. The state machine may grant the
// lock to others immediately, so Acquire must not return the grant.
func TestGrantWhileClosing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		granted, closed := make(chan struct{}), make(chan struct{})
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			switch c.Op {
			case api.OpAcquire:
				<-granted
			case api.OpClose:
				<-closed
			default: // other responses are not delayed
			}
			return r, err
		}, func(api.Outcome) bool { return false })
		got := make(chan error)
		go func() {
			g, err := c.Mutex("x").Acquire(w.Ctx)
			if g != nil && g.Valid() {
				t.Error("a grant of a client that is being closed is valid")
			}
			got <- err
		}()
		synctest.Wait()
		closing := make(chan error)
		go func() { closing <- c.Close(w.Ctx) }()
		synctest.Wait()
		other, _ := w.Client(lockapi.Options{})
		next := w.Acquire(other.Mutex("x"))
		close(granted)
		assert.ErrorIs(t, <-got, lockapi.ErrClosed, "acquire")
		close(closed)
		assert.NoError(t, <-closing)
		w.Release(next)
	})
}
