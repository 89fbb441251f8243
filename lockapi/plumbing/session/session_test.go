package session_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// More concurrent goroutines than the window has slots, each with its own name and one shared name.
func TestWindowIsNeverExceeded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		l.Behave(func(_ context.Context, _ api.Command, pass sessiontest.Pass) (api.Result, error) {
			time.Sleep(time.Millisecond)
			return pass()
		}, nil)
		goroutines := kit.Size[int32](5000, 3*api.WindowSize/2)
		var inside, count atomic.Int32
		var wg sync.WaitGroup
		for i := range goroutines {
			wg.Go(func() {
				own := w.Acquire(c.Mutex(fmt.Sprint("own ", i)))
				g := w.Acquire(c.Mutex("shared"))
				if inside.Add(1) != 1 {
					t.Error("two inside")
				}
				count.Add(1)
				inside.Add(-1)
				w.Release(g)
				w.Release(own)
			})
		}
		wg.Wait()
		if count.Load() != goroutines {
			t.Errorf("%d were inside", count.Load())
		}
		w.WantWindowKept(l)
		w.WantIdle("shared")
	})
}

// One acquire waits for an hour while the session runs 10,000 other commands. It does not block the
// window, and keeps its position.
func TestALongWaitDoesNotHoldUpTheWindow(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		granted := w.Begin(c.Mutex("x"))
		synctest.Wait()
		session := c.Session()
		for i := range 5000 {
			w.Release(w.Acquire(c.Mutex("y")))
			if i%10 == 0 {
				time.Sleep(7200 * time.Millisecond)
			}
		}
		all := l.Executed(api.OpRelease)
		if last := all[len(all)-1]; last.Seq-last.Mark > 2 {
			t.Errorf("the mark stayed at %d while seq came to %d", last.Mark, last.Seq)
		}
		if v := w.Show("x"); len(v.Waiters) != 1 || v.Waiters[0].Waiting < api.Hour {
			t.Fatalf("waiters %+v", v.Waiters)
		}
		w.Release(held)
		w.Release(<-granted)
		if c.Session() != session {
			t.Error("it cost the session")
		}
		w.WantWindowKept(l)
	})
}

// The session ends during an outage: its grants are lost, and its waiters queue again in the next
// session.
func TestSessionEnds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		granted := w.Begin(c.Mutex("wanted"))
		synctest.Wait()
		first := c.Session()
		l.Cut()
		time.Sleep(2 * ttl)
		w.WantIdle("x")
		l.Heal()
		time.Sleep(ttl)
		if v := w.Show("wanted"); len(v.Waiters) != 1 || v.Waiters[0].Session == api.SessionID(first) ||
			v.Waiters[0].Session != api.SessionID(c.Session()) {
			t.Errorf("waiters %+v", v.Waiters)
		}
		if cause := g.Err(); !errors.Is(cause, lockapi.ErrLost) {
			t.Errorf("cause %v", cause)
		}
		assert.ErrorIs(t, g.Release(t.Context()), lockapi.ErrLost, "release")
		w.Release(held)
		w.Release(<-granted)
	})
}

// The response with the grant is lost, and so is the session, before Acquire returns.
func TestSessionEndsUnderAnUnansweredAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		first := c.Session()
		var lost atomic.Bool
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Session == api.SessionID(first) && c.Op == api.OpAcquire && !lost.Swap(true) {
				_, _ = pass()
			}
			if c.Session == api.SessionID(first) && w.Now() < 2*ttl {
				return api.Result{}, sessiontest.ErrLine
			}
			return pass()
		}, nil)
		g := w.Acquire(c.Mutex("x"))
		if c.Session() == first {
			t.Error("the session should have ended")
		}
		if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Token != api.Token(g.Token) {
			t.Errorf("holders %+v", v.Holders)
		}
	})
}

// A loss event can arrive more than once. It is handled once and acknowledged.
func TestLossIsHandledOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g, other := w.Acquire(c.Mutex("x")), w.Acquire(c.Mutex("y"))
		loss := api.Outcome{
			Kind: api.OutcomeLoss, Pos: -1, Event: 1,
			Key:    api.Key{Class: api.ClassSeq, Session: api.SessionID(c.Session())},
			Result: api.Result{Status: api.StatusForced, Grant: grantOf(l, g), Token: api.Token(g.Token)},
		}
		var heard atomic.Int32
		context.AfterFunc(kit.GrantContext(g), func() { heard.Add(1) })
		l.Inject(loss)
		synctest.Wait()
		if cause := g.Err(); !errors.Is(cause, lockapi.ErrLost) || heard.Load() != 1 {
			t.Errorf("cause %v, heard %d times", cause, heard.Load())
		}
		if g.Valid() || !other.Valid() {
			t.Errorf("valid: %v, the other %v", g.Valid(), other.Valid())
		}
		// A duplicate of the event with different content is ignored.
		loss.Result.Grant = grantOf(l, other)
		for range 3 {
			l.Inject(loss)
		}
		synctest.Wait()
		w.Release(w.Acquire(c.Mutex("z")))
		if !other.Valid() {
			t.Error("an event counted twice")
		}
		all := l.Executed(api.OpAcquire)
		if last := all[len(all)-1]; last.Seen != 1 {
			t.Errorf("acknowledged up to %d", last.Seen)
		}
		// An event that arrives early is kept, but not acknowledged while an earlier one is
		// missing.
		loss.Event, loss.Result.Grant = 3, grantOf(l, other)
		l.Inject(loss)
		synctest.Wait()
		w.Release(w.Acquire(c.Mutex("z")))
		all = l.Executed(api.OpAcquire)
		if last := all[len(all)-1]; last.Seen != 1 || other.Valid() {
			t.Errorf("acknowledged up to %d, the other valid: %v", last.Seen, other.Valid())
		}
		if len(l.Sent(api.OpRenew)) == 0 {
			t.Error("the missing event was not requested")
		}
	})
}

// grantOf returns the state machine's ID for a grant.
func grantOf(l *sessiontest.Line, g *lockapi.Grant) api.GrantID {
	for _, s := range l.Executed(api.OpAcquire) {
		if s.Result.Token == api.Token(g.Token) {
			return s.Result.Grant
		}
	}
	return 0
}

// The loss event overtakes the response with the grant.
func TestLossBeforeItsGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpAcquire {
				l.Inject(api.Outcome{
					Kind: api.OutcomeLoss, Pos: -1, Event: 1,
					Key:    api.Key{Class: api.ClassSeq, Session: c.Session},
					Result: api.Result{Status: api.StatusForced, Grant: r.Grant},
				})
				time.Sleep(time.Second)
			}
			return r, err
		}, nil)
		if g, err := c.Mutex("x").Acquire(t.Context()); !errors.Is(err, lockapi.ErrLost) {
			t.Errorf("got %v, %v; want ErrLost", g, err)
		}
	})
}

// The event that ends a wait is dropped, and the next renewal redelivers it.
func TestDroppedEventIsRedelivered(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		var dropped atomic.Int32
		l.Behave(nil, func(o api.Outcome) bool { return dropped.Add(1) > 1 })
		granted := w.Begin(c.Mutex("x"))
		synctest.Wait()
		w.Release(held)
		w.Release(<-granted)
		w.WantIdle("x")
	})
}

// Many waits end together, and the backend can buffer only a few events. The client requests the
// rest as soon as it notices, without waiting for the next renewal.
func TestEventOverflow(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const n = 100
		other, _ := w.Client(lockapi.Options{})
		narrow := &narrow{Backend: w.Machine.Another()}
		c := w.clientOf(narrow, lockapi.Options{})
		var waits []<-chan *lockapi.Grant
		for i := range n {
			name := fmt.Sprint(i)
			w.Acquire(other.Mutex(name))
			waits = append(waits, w.Begin(c.Mutex(name)))
		}
		synctest.Wait()
		start := time.Now()
		require.NoError(t, other.Close(t.Context()))
		for _, granted := range waits {
			w.Release(<-granted)
		}
		if d := time.Since(start); d > ttl/6 {
			t.Errorf("it took %v", d)
		}
		if narrow.dropped.Load() == 0 {
			t.Error("nothing was dropped: nothing was tested")
		}
	})
}

// narrow delivers events in bursts to a small channel.
type narrow struct {
	backend.Backend
	dropped atomic.Int32
}

func (b *narrow) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	in, err := b.Backend.Attach(ctx, a)
	if err != nil {
		return nil, err
	}
	out := make(chan api.Outcome, 4)
	go func() {
		defer close(out)
		var burst []api.Outcome
		for {
			select {
			case o, open := <-in:
				if !open {
					return
				}
				burst = append(burst, o)
				continue
			case <-time.After(time.Millisecond):
			}
			for _, o := range burst {
				if len(out) < 3 { // the last slot is reserved for the end event
					out <- o
				} else {
					b.dropped.Add(1)
				}
			}
			burst = burst[:0]
		}
	}()
	return out, nil
}

// The "queued" response is lost, and the grant arrives before the retry.
func TestGrantBeforeResponse(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Behave(func(_ context.Context, cmd api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if cmd.Op == api.OpAcquire && r.Status == api.StatusQueued && held.Valid() {
				w.Release(held)
				time.Sleep(time.Second)
				return api.Result{}, sessiontest.ErrLine
			}
			return r, err
		}, nil)
		g := w.Acquire(c.Mutex("x"))
		if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Token != api.Token(g.Token) {
			t.Errorf("holders %+v", v.Holders)
		}
		w.Release(g)
		w.WantIdle("x")
	})
}

// The event stream breaks. The client reattaches and misses nothing.
func TestStreamBreaks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		granted := w.Begin(c.Mutex("x"))
		synctest.Wait()
		l.HangUp()
		w.Release(held)
		w.Release(<-granted)
	})
}

func TestCloseEndsEverything(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("wanted").Acquire(t.Context())
			failed <- err
		}()
		synctest.Wait()
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpClose && g.Valid() {
				t.Error("the grant was valid when the session was closed")
			}
			return pass()
		}, nil)
		require.NoError(t, c.Close(t.Context()))
		assert.ErrorIs(t, <-failed, lockapi.ErrClosed, "waiting acquire")
		if cause := g.Err(); !errors.Is(cause, lockapi.ErrClosed) {
			t.Errorf("cause %v", cause)
		}
		assert.NoError(t, g.Release(t.Context()), "release after close")
		w.WantIdle("x")
		w.WantNoWaiters("wanted")
		if _, err := c.Mutex("x").Acquire(t.Context()); !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("acquire after close: %v", err)
		}
		assert.NoError(t, c.Close(t.Context()), "second close")
	})
}

// A deferred Close runs with a context that a signal has canceled. The close is still sent.
func TestCloseWithEndedContext(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		w.Acquire(c.Mutex("x"))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 10 { // the later ones return the same
			assert.NoError(t, c.Close(ctx), "close")
		}
		w.WantIdle("x")
	})
}

func TestCloseWithoutResponse(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		l.Cut()
		w.Clients = nil
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := c.Close(ctx)
		if !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) ||
			w.Now() != time.Second+100*time.Millisecond {
			t.Errorf("close: %v after %v", err, w.Now())
		}
		if g.Valid() {
			t.Error("valid after close")
		}
		time.Sleep(ttl) // the TTL is the backstop
		w.WantIdle("x")
	})
}

// Close times out if the service is unreachable, even if its context never ends.
func TestCloseWithoutDeadline(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{TTL: 10 * time.Second})
		w.Acquire(c.Mutex("x"))
		l.Cut()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel() // makes a Close that hangs fail here
		closing := w.Now()
		assert.ErrorIs(t, c.Close(ctx), lockapi.ErrUnknown)
		if took := w.Now() - closing; took > 10*time.Second {
			t.Errorf("it took %v", took)
		}
		w.Clients = nil
	})
}

func TestCloseBeforeAnything(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		if err := c.Close(t.Context()); err != nil || len(l.Sent()) != 0 {
			t.Errorf("got %v; want success, and nothing sent", err)
		}
		// Close while the session is being opened.
		c, l = w.Client(lockapi.Options{})
		l.Cut()
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("x").Acquire(t.Context())
			failed <- err
		}()
		synctest.Wait()
		assert.NoError(t, c.Close(t.Context()), "close while opening")
		assert.ErrorIs(t, <-failed, lockapi.ErrClosed, "acquire")
	})
}

// The client does not hang if its backend is closed underneath it.
func TestBackendCloses(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		require.NoError(t, l.Backend.Close())
		if _, err := c.Mutex("y").Acquire(t.Context()); !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("acquire: %v", err)
		}
		if g.Valid() {
			t.Error("valid without a backend")
		}
		if _, err := c.Inspect(t.Context(), "x"); !errors.Is(err, lockapi.ErrClosed) {
			t.Errorf("inspect: %v", err)
		}
	})
}

// The engine holds no locks when it calls the backend or the logger, so both may call back into it.
func TestNoLockIsHeldOutside(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var held atomic.Pointer[lockapi.Grant] // the engine's goroutines log before there is one
		var client atomic.Pointer[lockapi.Client]
		back := func() {
			if g := held.Load(); g != nil {
				_, _ = g.Valid(), client.Load().Session()
			}
		}
		c, l := w.Client(lockapi.Options{Logger: slog.New(calling{back})})
		client.Store(c)
		g := w.Acquire(c.Mutex("x"))
		held.Store(g)
		l.Behave(func(_ context.Context, _ api.Command, pass sessiontest.Pass) (api.Result, error) {
			back()
			return pass()
		}, func(api.Outcome) bool {
			back()
			return true
		})
		done := make(chan struct{})
		context.AfterFunc(kit.GrantContext(g), func() { back(); close(done) })
		time.Sleep(time.Minute)
		l.Cut()
		<-done
		l.Heal()
		w.Release(w.Acquire(c.Mutex("y")))
	})
}

// calling is a log handler that calls a function.
type calling struct{ call func() }

func (c calling) Enabled(context.Context, slog.Level) bool  { c.call(); return true }
func (c calling) Handle(context.Context, slog.Record) error { c.call(); return nil }
func (c calling) WithAttrs([]slog.Attr) slog.Handler        { return c }
func (c calling) WithGroup(string) slog.Handler             { return c }

// slowAttach delays an attach until it receives its error, or nil.
type slowAttach struct {
	backend.Backend
	result chan error
}

func (b slowAttach) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case err := <-b.result:
		if err != nil {
			return nil, err
		}
		return b.Backend.Attach(ctx, a)
	}
}

// unattached returns a connected client whose attach waits for a result.
func (w *world) unattached() (c *lockapi.Client, result chan<- error) {
	_, line := w.Client(lockapi.Options{})
	b := slowAttach{line, make(chan error)}
	c = w.clientOf(b, lockapi.Options{TTL: ttl})
	require.NoError(w.T, c.Connect(w.Timeout(time.Second)))
	return c, b.result
}

func TestConnectKeepsAGrantThatPrecedesTheAttach(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		holder, _ := w.Client(lockapi.Options{})
		held := w.Acquire(holder.Mutex("x"))
		c, attach := w.unattached()
		granted := w.Begin(c.Mutex("x"))
		synctest.Wait()
		w.Release(held)
		require.Len(t, w.Show("x").Holders, 1, "the acquire has waited for the attach")
		attach <- nil
		w.Release(<-granted)
	})
}

func TestConnectRenewsUntilTheAttachFails(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, attach := w.unattached()
		g := w.Acquire(c.Mutex("x"))
		time.Sleep(2 * ttl)
		require.True(t, g.Valid(), "renewals have waited for the attach")
		attach <- backend.ErrBadSecret
		synctest.Wait()
		require.False(t, g.Valid(), "the grant is valid, but would never be notified of a loss")
	})
}

func TestConnectGivesUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, line := w.Client(lockapi.Options{})
		line.Cut()
		err := c.Connect(w.Timeout(time.Second))
		if !errors.Is(err, lockapi.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want ErrUnavailable and the context's error", err)
		}
	})
}

// Otherwise lockd run --wait 100ms would report a policy's denial as an outage.
func TestConnectThatFailsDoesNotDelayTheAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, line := w.Client(lockapi.Options{})
		line.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
			return api.Result{}, backend.ErrForbidden
		}, nil)
		first := c.Connect(w.Ctx)
		_, second := c.Mutex("x").Acquire(w.Timeout(time.Millisecond))
		if !errors.Is(first, lockapi.ErrForbidden) || !errors.Is(second, lockapi.ErrForbidden) {
			t.Errorf("got %v and %v, want ErrForbidden twice", first, second)
		}
	})
}
