package session_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// leaseDuration is how long the local lease lasts after the last acknowledged command was sent, if
// that was applied immediately.
var leaseDuration = ttl - sessiontest.MarginOf(ttl)

// near reports whether a equals b, apart from the delays of the test's line.
func near(a, b time.Duration) bool { return (a - b).Abs() <= 50*time.Millisecond }

// A renewal is sent and applied at 3 s. Its response is slow, so it is retried until the response
// arrives at 7 s. The local lease counts from 3 s.
//
//fault:lease-from-response
func TestLeaseCountsFromFirstAttempt(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		var mu sync.Mutex
		var first sessiontest.Said
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			mu.Lock()
			defer mu.Unlock()
			switch {
			case first.Seq == 0:
				first = sessiontest.Said{Command: c, At: time.Now()}
				first.Result, _ = pass()
				return api.Result{}, sessiontest.ErrLine
			case c.Seq != first.Seq || time.Since(first.At) < 4*time.Second:
				return api.Result{}, sessiontest.ErrLine // later renewals do not help
			default:
				return first.Result, nil
			}
		}, nil)
		time.Sleep(8500 * time.Millisecond)
		if got := g.ValidUntil().Sub(first.At); !near(got, leaseDuration) {
			t.Errorf("valid until %v after the first sending, want %v", got, leaseDuration)
		}
		time.Sleep(time.Until(first.At.Add(leaseDuration + 20*time.Millisecond)))
		if g.Valid() {
			t.Error("valid for longer than the service may hold it")
		}
	})
}

// A renewal without a response within TTL/6 is resent with the same sequence number while the first
// attempt hangs.
func TestRenewalRetryKeepsSeq(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		var mu sync.Mutex
		calls := map[api.Seq][]time.Time{}
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			mu.Lock()
			calls[c.Seq] = append(calls[c.Seq], time.Now())
			n := len(calls[c.Seq])
			mu.Unlock()
			if n == 1 {
				return sessiontest.Hang(ctx) // the path is stuck
			}
			return pass()
		}, nil)
		time.Sleep(time.Minute)
		if !g.Valid() {
			t.Error("a stuck path cost the grant")
		}
		mu.Lock()
		defer mu.Unlock()
		for number, at := range calls {
			if len(at) == 2 && !near(at[1].Sub(at[0]), ttl/6) {
				t.Errorf("renewal %d was sent again after %v", number, at[1].Sub(at[0]))
			}
			if len(at) > 2 {
				t.Errorf("renewal %d was sent %d times", number, len(at))
			}
		}
		if len(calls) < 15 || len(calls) > 21 {
			t.Errorf("%d renewals in a minute", len(calls))
		}
	})
}

// A grant arrives late, and contact is lost just then. Its context ends as early as if the client
// had already held a lock.
func TestContextOfALateGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op != api.OpAcquire {
				return sessiontest.Hang(ctx)
			}
			r, err := pass()
			time.Sleep(leaseDuration - ttl/100)
			return r, err
		}, nil)
		sent := time.Now()
		g := w.Acquire(c.Mutex("x"))
		<-g.Done()
		if d := time.Since(sent); !near(d, leaseDuration) {
			t.Errorf("the context ended after %v, not after %v", d, leaseDuration)
		}
	})
}

// The local lease expires, but the session survives. The grant ends, stays ended, and its release
// precedes later acquires.
func TestExpiredGrantIsReleasedFirst(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		kept := w.Acquire(c.Mutex("kept"))
		w.Release(kept)
		ctx, session := kit.GrantContext(g), c.Session()
		l.Cut()
		cut := time.Now()
		<-ctx.Done()
		if cause := context.Cause(ctx); !errors.Is(cause, lockapi.ErrLost) {
			t.Errorf("cause %v", cause)
		}
		if d := time.Since(cut); !near(d, leaseDuration) {
			t.Errorf("the context ended after %v, not after %v", d, leaseDuration)
		}
		if g.Valid() || len(w.Show("x").Holders) != 1 {
			t.Error("the grant must have ended for the client and not for the service")
		}
		go w.Release(g)
		synctest.Wait()
		acquired := w.Begin(c.Mutex("y"))
		synctest.Wait()
		l.Forget()
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpRelease { // anything that does not wait for the release overtakes it
				time.Sleep(800 * time.Millisecond)
			}
			if ctx.Err() != nil {
				return api.Result{}, sessiontest.ErrLine
			}
			return pass()
		}, nil)
		w.Release(<-acquired)
		first := l.Executed(api.OpRelease, api.OpAcquire)[0]
		if first.Op != api.OpRelease || first.Result.Token != api.Token(g.Token) {
			t.Errorf("after the contact came back: %+v", first)
		}
		if c.Session() != session {
			t.Error("the session did not survive")
		}
		if g.Valid() {
			t.Error("the grant came back")
		}
		assert.ErrorIs(t, g.Extend(t.Context(), time.Hour), lockapi.ErrLost, "extend of a lapsed grant")
		if _, err := g.Upgrade(t.Context()); !errors.Is(err, lockapi.ErrLost) || len(l.Sent(api.OpAcquire)) != 1 {
			t.Errorf("upgrade of a lapsed grant: %v", err)
		}
		w.WantIdle("x")
	})
}

// A paused process finds out from the clock, not from a timer: the first check must show it, and a
// response that arrives at the same time does not save the grant.
//
//fault:local-lease-never-expires
func TestValidChecksTheClock(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var ahead atomic.Int64 // how long the host slept; the engine's goroutines read it too
		c, err := sessiontest.NewClient(lockapi.Options{TTL: ttl, Label: "t"}, w.Machine.Another(), func() time.Duration {
			return w.Now() + time.Duration(ahead.Load())
		})
		require.NoError(t, err)
		w.Clients = append(w.Clients, c)
		g := w.Acquire(c.Mutex("x"))
		if !g.Valid() {
			t.Fatal("not valid at first")
		}
		ctx := kit.GrantContext(g)
		ahead.Store(int64(leaseDuration + 10*time.Millisecond))
		if g.Valid() {
			t.Error("valid after a sleep of nearly a TTL")
		}
		if ctx.Err() == nil {
			t.Error("the context did not hear of it")
		}
	})
}

// The process sleeps past its local lease, and wakes to the response to an earlier renewal. The
// session is still open, but that was unknown in between, so the work is told to stop.
func TestLateResponseHidesNoInterruption(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := &sessiontest.Line{Backend: w.Machine.Another()}
		var slept atomic.Int64
		c, err := sessiontest.NewClient(lockapi.Options{TTL: ttl, Label: "t"}, l, func() time.Duration {
			return w.Now() + time.Duration(slept.Load())
		})
		require.NoError(t, err)
		w.Clients, w.Lines = append(w.Clients, c), append(w.Lines, l)
		ctx := kit.GrantContext(w.Acquire(c.Mutex("x")))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpRenew {
				slept.Store(int64(leaseDuration - ttl/5))
			}
			return pass()
		}, nil)
		time.Sleep(ttl / 2)
		require.ErrorIs(t, context.Cause(ctx), lockapi.ErrLost)
	})
}

// The response to an acquire arrives after the local lease would have expired. Acquire must first
// renew, and get a response to that.
func TestAcquireRenewsBeforeItSucceeds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		late := time.Now().Add(9500 * time.Millisecond)
		open := late.Add(2 * time.Second)
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass() // the state machine keeps the session open
			until := late
			if c.Op == api.OpRenew {
				until = open
			}
			if time.Now().After(until) {
				return r, err
			}
			select {
			case <-time.After(time.Until(until)):
				if c.Op == api.OpRenew {
					return api.Result{}, sessiontest.ErrLine
				}
				return r, err
			case <-ctx.Done():
				return api.Result{}, sessiontest.ErrLine
			}
		}, nil)
		g := w.Acquire(c.Mutex("x"))
		if time.Now().Before(open) {
			t.Errorf("a grant of %v ago, and nothing heard of the session since", time.Since(late)+9500*time.Millisecond)
		}
		if !g.Valid() || len(w.Show("x").Holders) != 1 {
			t.Error("not held")
		}
	})
}

// A grant with a MaxHold comes after a one-minute wait, and its response is slow. The local
// deadline counts from the reported machine time: not from the start of the wait (it would be
// expired on arrival), nor from its arrival (it would outlive the hold).
func TestMaxHoldAfterALongWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		const slow = 3 * time.Second
		l.Behave(nil, func(o api.Outcome) bool {
			if o.Kind == api.OutcomeGranted {
				time.Sleep(slow)
			}
			return true
		})
		var granted time.Time
		go func() {
			time.Sleep(time.Minute)
			granted = time.Now()
			w.Release(held)
		}()
		const maxHold = 8 * time.Second
		g := w.Acquire(c.Mutex("x").WithMaxHold(maxHold))
		if got, most := g.ValidUntil().Sub(granted), maxHold-sessiontest.MarginOf(0); got > most || got < most-ttl/2 {
			t.Errorf("valid until %v after the grant, want just under %v", got, most)
		}
		ctx := kit.GrantContext(g)
		<-ctx.Done()
		if d := time.Since(granted); d > maxHold-sessiontest.MarginOf(0) {
			t.Errorf("the client stopped believing %v after the grant", d)
		}
		if !errors.Is(context.Cause(ctx), lockapi.ErrLost) {
			t.Errorf("cause %v", context.Cause(ctx))
		}
		w.releaseLost(g)
		w.WantIdle("x")
	})
}

// A grant that expired before it arrived is an error, and leaves nothing behind.
func TestMaxHoldExpiresBeforeResponse(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpAcquire {
				time.Sleep(2 * time.Second)
			}
			return r, err
		}, nil)
		g, err := c.Mutex("x").WithMaxHold(1500 * time.Millisecond).Acquire(t.Context())
		if !errors.Is(err, lockapi.ErrLost) || g != nil {
			t.Errorf("got %v, %v; want ErrLost and no grant", g, err)
		}
		w.WantIdle("x")
	})
}

func TestExtend(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x").WithMaxHold(3 * time.Second))
		time.Sleep(time.Second)
		require.NoError(t, g.Extend(t.Context(), time.Minute))
		if err := g.Extend(t.Context(), 2*time.Second); err != nil { // never earlier
			t.Fatal(err)
		}
		time.Sleep(50 * time.Second)
		if !g.Valid() {
			t.Error("lost although it was extended")
		}
		// A response takes effect even if it arrives after ctx has ended.
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpExtend && ctx.Err() == nil && len(l.Sent(api.OpExtend)) == 3 {
				return sessiontest.Hang(ctx)
			}
			return pass()
		}, nil)
		if err := g.Extend(ctx, time.Minute); !errors.Is(err, lockapi.ErrUnknown) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("extend without an answer: %v", err)
		}
		time.Sleep(50 * time.Second)
		if !g.Valid() {
			t.Error("the second extension did not count")
		}
		assert.ErrorIs(t, g.Extend(t.Context(), sessiontest.MarginOf(0)), lockapi.ErrInvalid, "extend by the margin")
		if err := g.Extend(t.Context(), 0); !strings.Contains(fmt.Sprint(err), "must be longer than 200ms") {
			t.Errorf("extend by 0: %v", err)
		}
		<-g.Done()
		assert.ErrorIs(t, g.Extend(t.Context(), time.Minute), lockapi.ErrLost, "extend after the end")
		forever := w.Acquire(c.Mutex("x"))
		require.NoError(t, forever.Extend(t.Context(), 2*time.Second))
		time.Sleep(time.Minute)
		if !forever.Valid() {
			t.Error("an extension gave a deadline to a grant that had none")
		}
		w.Release(forever)
		assert.ErrorIs(t, forever.Extend(t.Context(), time.Minute), lockapi.ErrNotHeld, "extend after release")
	})
}

// The responses to two extensions are reordered. The earlier deadline does not replace the later
// one.
func TestExtensionsOutOfOrder(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Take(c.Mutex("x").WithMaxHold(3 * time.Second).Acquire)
		open := make(chan struct{})
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpExtend && c.MaxHold == api.Duration(5*time.Second) {
				<-open
			}
			return r, err
		}, nil)
		first := make(chan error)
		go func() { first <- g.Extend(w.Ctx, 5*time.Second) }()
		synctest.Wait()
		require.NoError(t, g.Extend(w.Ctx, time.Hour))
		close(open)
		require.NoError(t, <-first)
		time.Sleep(time.Minute)
		if !g.Valid() {
			t.Error("the earlier end was believed")
		}
		w.Release(g)
	})
}

// The host sleeps, and its timers with it. Soon after it wakes, the renewal loop checks the clock
// and ends expired grants, because a holder that only watches its context must find out.
func TestRenewalLoopChecksTheClock(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := &sessiontest.Line{Backend: w.Machine.Another()}
		var slept atomic.Int64
		c, err := sessiontest.NewClient(lockapi.Options{TTL: ttl, Label: "t"}, l, func() time.Duration {
			return w.Now() + time.Duration(slept.Load())
		})
		require.NoError(t, err)
		w.Clients, w.Lines = append(w.Clients, c), append(w.Lines, l)
		ended := kit.GrantContext(w.Acquire(c.Mutex("x")))
		for n := len(l.Executed(api.OpRenew)); len(l.Executed(api.OpRenew)) == n; { // so that the next renewal is far off
			time.Sleep(10 * time.Millisecond)
		}
		slept.Store(int64(leaseDuration + 10*time.Millisecond))
		time.Sleep(ttl/6 + 20*time.Millisecond)
		if ended.Err() == nil {
			t.Error("the clock was not checked")
		}
	})
}
