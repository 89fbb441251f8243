package agent_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// Grants belong to the beneficiary: they end with its session, or with their MaxHold if it has
// none. The agent releases and extends them by name and ID.
func TestAgentActsForOthers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.Agent()
		someone := w.Beneficiary(1)
		for _, to := range []agent.Beneficiary{sessiontest.NoSession, someone} {
			g := w.Gets(a, sessiontest.Request(to, "x", 0), api.StatusOK)
			if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Session != to.Session || v.Holders[0].Token != g.Token {
				t.Errorf("got %+v; want the beneficiary as the only holder", v)
			}
			w.Gets(a, sessiontest.Request(to, "x", 0), api.StatusBusy) // each request is an owner of its own
			w.Gets(a, sessiontest.Request(to, "x", time.Second), api.StatusTimeout)
			if r, err := a.Extend(w.Ctx, to, "x", g.Grant, 2*time.Hour); err != nil || r.Status != api.StatusOK {
				t.Errorf("extend: %+v, %v", r, err)
			}
			if r, err := a.Release(w.Ctx, to, "y", g.Grant); err != nil || r.Status != api.StatusNotHeld {
				t.Errorf("release by another name: %+v, %v", r, err)
			}
			if r, err := a.Release(w.Ctx, to, "x", g.Grant); err != nil || r.Status != api.StatusOK {
				t.Errorf("release: %+v, %v", r, err)
			}
			w.WantIdle("x")
		}
		short := sessiontest.Request(sessiontest.NoSession, "x", 0)
		short.MaxHold = time.Second
		w.Gets(a, short, api.StatusOK)
		w.Gets(a, sessiontest.Request(someone, "x", time.Minute), api.StatusOK) // after it expires
		require.NoError(t, a.Close(w.Ctx))
		if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Session != someone.Session {
			t.Errorf("the grant went with the agent: %+v", v)
		}
		if _, err := a.Acquire(w.Ctx, sessiontest.Request(sessiontest.NoSession, "y", 0)); !errors.Is(err,
			lockapi.ErrClosed) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("after close: %v", err)
		}
	})
}

// A refusal by the state machine is a Result, and acting for a session needs its secret.
func TestAgentIsRefused(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.Agent()
		someone := w.Beneficiary(1)
		stranger := someone
		stranger.Secret[0]++
		w.Gets(a, sessiontest.Request(stranger, "x", 0), api.StatusBadBeneficiary)
		w.Gets(a, sessiontest.Request(sessiontest.NoSession, "", 0), api.StatusInvalid)
		g := w.Gets(a, sessiontest.Request(someone, "x", 0), api.StatusOK)
		if r, err := a.Release(w.Ctx, stranger, "x", g.Grant); err != nil || r.Status != api.StatusBadBeneficiary {
			t.Errorf("got %+v, %v; want StatusBadBeneficiary", r, err)
		}
		unbounded := sessiontest.Request(sessiontest.NoSession, "y", 0)
		unbounded.MaxHold = 0
		if r := w.Gets(a, unbounded, api.StatusInvalid); r.Limit != api.LimitMaxHold {
			t.Errorf("got %+v; want LimitMaxHold", r)
		}
		if _, err := agent.New(w.Machine, agent.Options{TTL: 1}); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("options: %v", err)
		}
	})
}

// Two agents use the same sequence numbers, and both acquire without a beneficiary session. They
// still exclude each other.
func TestAgentsAreDifferentOwners(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		one, _ := w.Agent()
		two, _ := w.Agent()
		w.Gets(one, sessiontest.Request(sessiontest.NoSession, "x", 0), api.StatusOK)
		w.Gets(two, sessiontest.Request(sessiontest.NoSession, "x", 0), api.StatusBusy)
	})
}

// A context ends while the acquire waits, or while its grant is in flight. In both cases the
// acquire is withdrawn.
func TestAgentWithdraws(t *testing.T) {
	for _, crossing := range []bool{false, true} {
		t.Run(fmt.Sprint(crossing), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				a, l := w.Agent()
				held := w.Gets(a, sessiontest.Request(sessiontest.NoSession, "x", 0), api.StatusOK)
				ctx, cancel := context.WithCancel(w.Ctx)
				waiting := w.Asks(ctx, a, sessiontest.Request(sessiontest.NoSession, "x", -1))
				open := make(chan struct{})
				if crossing {
					l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
						if c.Op == api.OpAbandon {
							<-open
						}
						return pass()
					}, nil)
				}
				cancel()
				got := <-waiting
				if !errors.Is(got.Err, context.Canceled) || errors.Is(got.Err, lockapi.ErrUnknown) != crossing {
					t.Errorf("got %v; want context.Canceled, and ErrUnknown: %t", got.Err, crossing)
				}
				if r, err := a.Release(w.Ctx, sessiontest.NoSession, "x", held.Grant); err != nil || r.Status != api.StatusOK {
					t.Errorf("got %+v, %v; want StatusOK", r, err)
				}
				w.Gets(a, sessiontest.Request(sessiontest.NoSession, "other", 0), api.StatusOK) // acknowledges
				close(open)
				w.WantIdle("x")
			})
		})
	}
}

// A context ends just before the grant arrives. The caller has left and would never release it.
func TestAgentWithdrawsLateGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		w.Gets(a, sessiontest.Request(sessiontest.NoSession, "other", 0), api.StatusOK) // opens the agent's session

		for range 20 { // the end and the grant are noticed in any order
			ctx, cancel := context.WithCancel(w.Ctx)
			l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				r, err := pass()
				if c.Op == api.OpAcquire {
					cancel()
				}
				return r, err
			}, nil)
			if r, err := a.Acquire(ctx, sessiontest.Request(sessiontest.NoSession, "x", 0)); !errors.Is(err, context.Canceled) {
				t.Errorf("got %+v, %v; want context.Canceled", r, err)
			}
			w.WantIdle("x")
		}
	})
}

// Unanswered acquires fill the window, and all are given up: grants that come when the
// connection works again are released, on behalf of the beneficiary.
func TestAgentWithdrawsFromAFullWindow(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		w.Gets(a, sessiontest.Request(sessiontest.NoSession, "warm", 0), api.StatusOK)
		l.Cut()
		ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
		defer cancel()
		var wg sync.WaitGroup
		name := func(i int) string { return fmt.Sprint("full/", i) }
		for i := range api.WindowSize {
			wg.Go(func() {
				if _, err := a.Acquire(ctx, sessiontest.Request(sessiontest.NoSession, name(i), -1)); !errors.Is(err,
					context.DeadlineExceeded) {
					t.Errorf("error %v", err)
				}
			})
		}
		wg.Wait()
		l.Heal()
		time.Sleep(2 * time.Second)
		for i := range api.WindowSize {
			w.WantIdle(name(i))
		}
		w.WantWindowKept(l)
	})
}

// The agent's session ends: waits continue with the next one, and a grant whose response was
// lost is found, not granted twice.
func TestAgentOutlivesItsSession(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		other, _ := w.Agent()
		held := w.Gets(other, sessiontest.Request(sessiontest.NoSession, "wanted", 0), api.StatusOK)
		waiting := w.Asks(w.Ctx, a, sessiontest.Request(sessiontest.NoSession, "wanted", time.Hour))
		tried := w.Asks(w.Ctx, a, sessiontest.Request(sessiontest.NoSession, "wanted", 3*ttl/2))
		l.Behave(sessiontest.LostAnswer(api.OpAcquire), func(api.Outcome) bool { return false })
		granted := w.Asks(w.Ctx, a, sessiontest.Request(sessiontest.NoSession, "x", 0))
		token := w.Show("x").Holders[0].Token
		time.Sleep(2 * ttl)
		l.Heal()
		if got := <-granted; got.Err != nil || got.Status != api.StatusOK || got.Token != token {
			t.Errorf("%+v, %v, want token %d", got.Result, got.Err, token)
		}
		if got := <-tried; got.Err != nil || got.Status != api.StatusTimeout {
			t.Errorf("whose time was up meanwhile: %+v, %v", got.Result, got.Err)
		}
		if r, err := other.Release(w.Ctx, sessiontest.NoSession, "wanted", held.Grant); err != nil ||
			r.Status != api.StatusOK {
			t.Errorf("got %+v, %v; want StatusOK", r, err)
		}
		if got := <-waiting; got.Err != nil || got.Status != api.StatusOK {
			t.Errorf("got %+v, %v; want StatusOK", got.Result, got.Err)
		}
		// If the response to a release and its session are lost, its result is unknown.
		l.Behave(sessiontest.LostAnswer(api.OpRelease), nil)
		released := make(chan error, 1)
		go func() {
			_, err := a.Release(w.Ctx, sessiontest.NoSession, "x", w.grantID("x"))
			released <- err
		}()
		time.Sleep(2 * ttl)
		l.Heal()
		assert.ErrorIs(t, <-released, lockapi.ErrUnknown, "release")
	})
}

// The agent's session ends while an acquire waits, and no new one can be opened for a while. The
// acquire ends at its deadline, or as soon as a node responds again.
func TestAgentKeepsTheDeadline(t *testing.T) {
	for _, cut := range []time.Duration{0, ttl, 2 * ttl} {
		for _, lasts := range []time.Duration{ttl / 2, 5 * ttl / 4, 2 * ttl} {
			inWorld(t, func(t *testing.T, w *world) {
				a, l := w.Agent()
				other, _ := w.Agent()
				w.Gets(other, sessiontest.Request(sessiontest.NoSession, "x", 0), api.StatusOK)
				began := time.Now()
				waiting := w.Asks(w.Ctx, a, sessiontest.Request(sessiontest.NoSession, "x", 3*ttl))
				time.Sleep(cut)
				l.Cut()
				time.Sleep(lasts)
				l.Heal()
				got, ends := <-waiting, max(3*ttl, cut+lasts)
				if took := time.Since(began); got.Err != nil || got.Status != api.StatusTimeout || took < 3*ttl ||
					took > ends+ttl/10 {
					t.Errorf("without a node from %v for %v, it waited %v, want %v: %+v, %v",
						cut, lasts, took, ends, got.Result, got.Err)
				}
			})
		}
	}
}

// An acquire in an ended session might have been granted. If no new session can be opened to retry
// it, the result is unknown, not ErrUnavailable.
func TestAgentReportsUnknownOutcome(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		w.Gets(a, sessiontest.Request(sessiontest.NoSession, "warm", 0), api.StatusOK)
		l.Behave(sessiontest.LostAnswer(api.OpAcquire), func(api.Outcome) bool { return false })
		ctx, cancel := context.WithTimeout(w.Ctx, 3*ttl)
		defer cancel()
		got := <-w.Asks(ctx, a, sessiontest.Request(sessiontest.NoSession, "x", 0))
		if !errors.Is(got.Err, lockapi.ErrUnknown) || !errors.Is(got.Err, context.DeadlineExceeded) {
			t.Errorf("got %+v, %v; want ErrUnknown and the context's error", got.Result, got.Err)
		}
		if v := w.Show("x"); len(v.Holders) != 1 {
			t.Errorf("it was granted: %+v", v)
		}
		l.Heal()
	})
}

// grantID returns the ID of a name's grant, from the logs of all lines.
func (w *world) grantID(name string) api.GrantID {
	for _, l := range w.Lines {
		for _, s := range l.Executed(api.OpAcquire) {
			if s.Specs[0].Name == name && s.Result.Grant != 0 {
				return s.Result.Grant
			}
		}
	}
	return 0
}

// A keyed request continues without its caller, and a retry, even through another agent, gets the
// same grant.
func TestAgentKeys(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		one, l := w.Agent()
		two, _ := w.Agent()
		held := w.Gets(one, sessiontest.Request(sessiontest.NoSession, "x", 0), api.StatusOK)
		r := sessiontest.Request(sessiontest.NoSession, "x", time.Hour)
		r.Key = api.Nonce{Hi: 5, Lo: 6}
		ctx, cancel := context.WithCancel(w.Ctx)
		gone := w.Asks(ctx, one, r)
		cancel()
		if got := <-gone; !errors.Is(got.Err, lockapi.ErrUnknown) || !errors.Is(got.Err, context.Canceled) {
			t.Errorf("got %v; want ErrUnknown and the context's error", got.Err)
		}
		again := w.Asks(w.Ctx, one, r)
		if v := w.Show("x"); len(v.Waiters) != 1 {
			t.Errorf("a request with a key waits %d times", len(v.Waiters))
		}
		other := r
		other.Specs = []api.LockSpec{backend.Shared("x")}
		w.Gets(one, other, api.StatusInvalid)
		if _, err := one.Release(w.Ctx, sessiontest.NoSession, "x", held.Grant); err != nil {
			t.Fatal(err)
		}
		got := <-again
		if got.Err != nil || got.Status != api.StatusOK {
			t.Fatalf("got %+v, %v; want StatusOK", got.Result, got.Err)
		}
		for _, a := range []*agent.Agent{one, two} {
			if r := w.Gets(a, r, api.StatusOK); r.Grant != got.Grant || r.Token != got.Token {
				t.Errorf("%+v, want grant %d", r, got.Grant)
			}
		}
		r.Wait = -1
		if _, err := one.Acquire(w.Ctx, r); !errors.Is(err, lockapi.ErrInvalid) ||
			!strings.Contains(err.Error(), "must have a limit") {
			t.Errorf("got %v; want ErrInvalid that asks for a limit", err)
		}
		if n := len(l.Executed(api.OpAbandon)); n != 0 {
			t.Errorf("a request with a key was withdrawn %d times", n)
		}
	})
}

// An agent returns an overload error immediately, and does not retry. An agent that was closed
// says which results are unknown.
func TestAgentErrors(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		held := w.Gets(a, sessiontest.Request(sessiontest.NoSession, "warm", 0), api.StatusOK)
		l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
			return api.Result{}, &backend.OverloadError{What: "a queue", RetryAfter: time.Second}
		}, nil)
		began := time.Now()
		_, err := a.Acquire(w.Ctx, sessiontest.Request(sessiontest.NoSession, "x", 0))
		if !errors.Is(err, lockapi.ErrOverloaded) || errors.Is(err, lockapi.ErrUnknown) || time.Since(began) != 0 {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		if _, err := a.Release(w.Ctx, sessiontest.NoSession, "warm", held.Grant); !errors.Is(err, lockapi.ErrOverloaded) {
			t.Errorf("release: %v", err)
		}
		l.Cut()
		ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
		defer cancel()
		if _, err := a.Release(ctx, sessiontest.NoSession, "warm", held.Grant); !errors.Is(err, lockapi.ErrUnknown) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("release without an answer: %v", err)
		}
		l.Heal()
		time.Sleep(time.Second)
		w.WantIdle("warm") // it continued
		held = w.Gets(a, sessiontest.Request(sessiontest.NoSession, "x", 0), api.StatusOK)
		keyed := sessiontest.Request(sessiontest.NoSession, "x", time.Hour)
		keyed.Key = api.Nonce{Hi: 1}
		waits := []<-chan sessiontest.Result{w.Asks(w.Ctx, a, sessiontest.Request(sessiontest.NoSession, "x", time.Hour)),
			w.Asks(w.Ctx, a, keyed)}
		require.NoError(t, a.Close(w.Ctx))
		for _, waiting := range waits {
			if got := <-waiting; !errors.Is(got.Err, lockapi.ErrClosed) || !errors.Is(got.Err, lockapi.ErrUnknown) {
				t.Errorf("got %v; want ErrClosed and ErrUnknown", got.Err)
			}
		}
		w.WantNoWaiters("x")
		if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Token != held.Token {
			t.Errorf("got %+v; want the first holder to remain", v)
		}
		if _, err := a.Acquire(w.Ctx, keyed); !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("got %v; want ErrClosed", err)
		}
	})
}

// A node stops while the response to an HTTP client is in flight. That client then holds the lock
// for at least its MinHold.
func TestAgentClosesDuringAnAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		w.Gets(a, sessiontest.Request(sessiontest.NoSession, "warm", 0), api.StatusOK)
		granted := make(chan struct{})
		l.Behave(func(_ context.Context, cmd api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if cmd.Op == api.OpAcquire {
				close(granted)
				time.Sleep(50 * time.Millisecond)
			}
			return r, err
		}, nil)
		q := sessiontest.Request(sessiontest.NoSession, "x", 0)
		q.MinHold = time.Minute
		answered := w.Asks(t.Context(), a, q)
		<-granted
		assert.NoError(t, a.Close(t.Context()))
		if r := <-answered; r.Err == nil && r.Status == api.StatusOK && len(w.Show("x").Holders) == 0 {
			t.Error("its client has the lock, but the lock is free")
		}
		if n := len(l.Sent(api.OpAbandon)); n != 0 {
			t.Errorf("%d acquires were withdrawn", n)
		}
	})
}
