package session_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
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
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// An outage makes one kind of call fail until a deadline, and counts the failures.
type outage struct {
	*mem.Backend
	call     string // an op, "attach", "events", "inspect" or "watch"
	err      error  // nil makes the call hang
	until    time.Time
	failures atomic.Int32
}

func (o *outage) fail(ctx context.Context, call string) error {
	if call != o.call || !time.Now().Before(o.until) {
		return nil
	}
	o.failures.Add(1)
	if o.err == nil {
		_, err := sessiontest.Hang(ctx)
		return err
	}
	return o.err
}

func (o *outage) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if err := o.fail(ctx, c.Op.String()); err != nil {
		return api.Result{}, err
	}
	return o.Backend.Do(ctx, c)
}

func (o *outage) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	if err := o.fail(ctx, "attach"); err != nil {
		return nil, err
	}
	if o.fail(ctx, "events") != nil {
		broken := make(chan api.Outcome)
		close(broken)
		return broken, nil
	}
	return o.Backend.Attach(ctx, a)
}

func (o *outage) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := o.fail(ctx, "inspect"); err != nil {
		return backend.View{}, err
	}
	return o.Backend.Inspect(ctx, q)
}

// Watch also breaks after every batch that has changes.
func (o *outage) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if o.fail(ctx, "watch") == nil {
			for batch, err := range o.Backend.Watch(ctx, q) {
				if !yield(batch, err) || err != nil {
					return
				}
				if len(batch.All) > 0 {
					break
				}
			}
		}
		yield(backend.Events{}, lockapi.ErrUnavailable)
	}
}

// Each retry loop backs off during an outage, and succeeds soon after it.
func TestRetriesBackOff(t *testing.T) {
	const lasts, pauseMax = 6 * time.Second, 500 * time.Millisecond
	for _, test := range []struct {
		call        string
		err         error
		least, most int32
		late        time.Duration // after the outage
	}{
		{"open", lockapi.ErrUnavailable, 12, 60, pauseMax}, // hedged
		{"acquire", lockapi.ErrUnavailable, 12, 30, pauseMax},
		{"acquire", lockapi.ErrSessionGone, 12, 12, 0}, // each one opens a session
		{"release", lockapi.ErrUnknown, 12, 30, pauseMax},
		{"attach", lockapi.ErrUnavailable, 12, 30, pauseMax},
		{"attach", &backend.OverloadError{RetryAfter: time.Hour}, 2, 2, ttl / 3},
		{"attach", nil, 2, 2, ttl / 3},
		{"events", lockapi.ErrUnavailable, 12, 30, pauseMax},
		{"inspect", lockapi.ErrUnknown, 12, 30, pauseMax},
		{"watch", lockapi.ErrUnavailable, 12, 30, pauseMax},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			other, _ := w.Client(lockapi.Options{})
			held := w.Acquire(other.Mutex("x"))
			time.AfterFunc(time.Millisecond, func() { w.Release(held) }) // so that the grant is an event
			o := &outage{Backend: w.Machine.Another(), call: test.call, err: test.err, until: time.Now().Add(lasts)}
			c := w.clientOf(o, lockapi.Options{})
			w.Release(w.Acquire(c.Mutex("x")))
			_, err := c.Inspect(w.Ctx, "x")
			for _, failed := range c.Watch(w.Ctx, "", 0) {
				err = errors.Join(err, failed)
				break
			}
			if n, late := o.failures.Load(), time.Since(o.until); err != nil || n < test.least || n > test.most ||
				late > test.late {
				t.Errorf("%s, %v: %d failures, done %v after the outage: %v", test.call, test.err, n, late, err)
			}
		})
	}
}

// A session that expires while its attach is unanswered is replaced.
func TestSessionEndsBeforeItIsAttached(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := &outage{Backend: w.Machine.Another(), call: "attach", until: time.Now().Add(2 * ttl)}
		c := w.clientOf(o, lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("x")))
		if c.Session() != 2 {
			t.Errorf("session %d", c.Session())
		}
	})
}

// A watch that breaks continues without gaps or duplicates, and does not back off while it makes
// progress.
func TestWatchResumes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c := w.clientOf(&outage{Backend: w.Machine.Another()}, lockapi.Options{})
		w.Acquire(c.Mutex("a watch after index 0 would start now"))
		var got, want []string
		for batch, err := range c.Watch(w.Timeout(time.Second), "x/", 0) {
			if err != nil {
				assert.ErrorIs(t, err, context.DeadlineExceeded)
				break
			}
			for _, e := range batch.All {
				got = append(got, e.Name)
			}
			if len(got) == len(want) && len(want) < 20 {
				want = append(want, fmt.Sprint("x/", len(want)))
				w.Acquire(c.Mutex(want[len(want)-1]))
			}
		}
		if len(got) != 20 || !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// More grants expire than the client releases at a time. The others follow, and the session stays
// usable.
func TestManyGrantsExpire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const concurrent = 32
		c, l := w.Client(lockapi.Options{})
		for round := range 2 {
			var all []*lockapi.Grant
			for i := range 2 * concurrent {
				all = append(all, w.Acquire(c.Mutex(fmt.Sprint(i))))
			}
			l.Cut()
			l.Forget()
			<-all[0].Done()
			for _, g := range all {
				go w.Release(g)
			}
			time.Sleep(time.Millisecond)
			if n := len(l.Sent(api.OpRelease)); n != concurrent {
				t.Errorf("round %d: %d releases are in flight", round, n)
			}
			l.Heal()
			w.Release(w.Acquire(c.Mutex("x")))
			if n := len(l.Executed(api.OpRelease)); n != 2*concurrent+1 || c.Session() != 1 {
				t.Errorf("round %d: %d releases in session %d", round, n, c.Session())
			}
		}
		w.WantSettled(c, l)
	})
}

// A holder is a client with a grant of "x".
type holder struct {
	*world
	client *lockapi.Client
	line   *sessiontest.Line
	grant  *lockapi.Grant
}

func errorOf[T any](_ T, err error) error { return err }

// holderCalls has the calls that send one command and wait for its response.
var holderCalls = map[string]func(context.Context, holder) error{
	"Acquire":    func(ctx context.Context, h holder) error { return errorOf(h.client.Mutex("y").Acquire(ctx)) },
	"TryAcquire": func(ctx context.Context, h holder) error { return errorOf(h.client.Mutex("y").TryAcquire(ctx)) },
	"Release":    func(ctx context.Context, h holder) error { return h.grant.Release(ctx) },
	"Finish":     func(ctx context.Context, h holder) error { return h.grant.Finish(ctx, job.EndOf(nil)) },
	"Extend":     func(ctx context.Context, h holder) error { return h.grant.Extend(ctx, time.Hour) },
	"Store":      func(ctx context.Context, h holder) error { return h.grant.Store(ctx, "v") },
	"Upgrade":    func(ctx context.Context, h holder) error { return errorOf(h.grant.Upgrade(ctx)) },
	"Downgrade":  func(ctx context.Context, h holder) error { return errorOf(h.grant.Downgrade(ctx)) },
	"ExpectJob":  func(ctx context.Context, h holder) error { return h.client.ExpectJob(ctx, "j", time.Hour) },
	"Close":      func(ctx context.Context, h holder) error { return h.client.Close(ctx) },
	"StoreWithin": func(ctx context.Context, h holder) error {
		return h.client.StoreWithin(lockapi.Within(ctx, h.grant.Chain()), "x", "v")
	},
}

// forCalls runs test for each of the named holderCalls, with a new holder.
func forCalls(t *testing.T, names string, test func(t *testing.T, h holder, call func() error)) {
	for name := range strings.FieldsSeq(names) {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.Client(lockapi.Options{})
				acquire := c.Mutex("x").Acquire
				switch name {
				case "Finish":
					acquire = sessiontest.RunOf(c.Job("x", job.Spec{}))
				case "Upgrade":
					acquire = c.RWMutex("x").RAcquire
				}
				h := holder{w, c, l, w.Take(acquire)}
				synctest.Wait()
				l.Forget()
				test(t, h, func() error { return holderCalls[name](w.Timeout(2*time.Second), h) })
			})
		})
	}
}

// respondOnce responds to the next command without executing it.
func respondOnce(l *sessiontest.Line, status api.Status, err error) {
	l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
		l.Heal()
		return api.Result{Status: status}, err
	}, nil)
}

func TestEveryCallIsRetriedUnchanged(t *testing.T) {
	const all = "Acquire TryAcquire Release Finish Extend Store StoreWithin Upgrade Downgrade ExpectJob Close"
	for _, failure := range []error{&backend.OverloadError{}, lockapi.ErrUnavailable, lockapi.ErrUnknown} {
		forCalls(t, all, func(t *testing.T, h holder, call func() error) {
			respondOnce(h.line, 0, failure)
			require.NoError(t, call())
			if sent := h.line.Sent(); len(sent) != 2 || !reflect.DeepEqual(sent[0].Command, sent[1].Command) {
				t.Errorf("after %v: sent %+v", failure, sent)
			}
		})
	}
}

func TestOnlyReleasesOutlastARejection(t *testing.T) {
	forCalls(t, "Release Finish Close", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, 0, lockapi.ErrForbidden)
		require.NoError(t, call())
		h.WantIdle("x")
	})
	forCalls(t, "Acquire Extend Store StoreWithin Upgrade ExpectJob", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, 0, lockapi.ErrUnsupported)
		require.ErrorIs(t, call(), lockapi.ErrUnsupported)
		require.NoError(t, call(), "the second call")
		synctest.Wait() // a rejected upgrade probes its grant in the background
		h.WantSettled(h.client, h.line)
	})
	forCalls(t, "Downgrade", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, 0, lockapi.ErrUnsupported)
		require.ErrorIs(t, call(), lockapi.ErrUnsupported)
		h.WantIdle("x")
	})
}

// No timer fires while the host sleeps, so each call must read the clock itself.
func TestEveryCallChecksTheClock(t *testing.T) {
	forCalls(t, "Finish Extend Store Upgrade Downgrade", func(t *testing.T, h holder, call func() error) {
		h.Stall(ttl)
		require.ErrorIs(t, call(), lockapi.ErrLost)
		require.Empty(t, h.line.Sent(api.OpExtend, api.OpStore, api.OpAcquire), "an expired grant was used")
	})
	forCalls(t, "Acquire ExpectJob", func(t *testing.T, h holder, call func() error) {
		h.line.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpRenew {
				return sessiontest.Hang(ctx)
			}
			return pass()
		}, nil)
		h.Stall(ttl)
		require.NoError(t, call())
		require.False(t, h.grant.Valid(), "a response that names no event has revived the grant")
	})
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.theirs)
		synctest.Wait()
		w.Stall(time.Minute)
		require.True(t, g.ValidUntil().IsZero(), "an expired grant has a deadline")
	})
}

func TestEveryResponseCanReportALoss(t *testing.T) {
	forCalls(t, "Release Extend Store Upgrade", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, api.StatusNotHeld, nil)
		require.ErrorIs(t, call(), lockapi.ErrLost)
		require.False(t, h.grant.Valid(), "the grant is still valid")
	})
}

func TestEveryResponseCanEndTheSession(t *testing.T) {
	for _, c := range []struct {
		status    api.Status
		err, want error
	}{
		{api.StatusSessionGone, nil, lockapi.ErrSessionGone},
		{api.StatusBadSecret, nil, backend.ErrBadSecret},
		{api.StatusSeqReused, nil, lockapi.ErrLost},
		{0, lockapi.ErrSessionGone, lockapi.ErrSessionGone},
		{0, backend.ErrBadSecret, backend.ErrBadSecret},
		{0, lockapi.ErrClosed, lockapi.ErrClosed},
	} {
		forCalls(t, "Acquire Release Extend Store", func(t *testing.T, h holder, call func() error) {
			unrelated := kit.GrantContext(h.Acquire(h.client.Mutex("z")))
			respondOnce(h.line, c.status, c.err)
			_ = call() // an acquire can succeed in the next session
			require.ErrorIs(t, context.Cause(unrelated), c.want)
		})
	}
	forCalls(t, "Extend Store", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, api.StatusOldSeq, nil) // a copy of the process is ahead
		require.ErrorIs(t, call(), lockapi.ErrSessionGone)
	})
	forCalls(t, "Acquire ExpectJob", func(t *testing.T, h holder, call func() error) {
		respondOnce(h.line, api.StatusSessionGone, nil)
		require.NoError(t, call(), "in the next session")
	})
}

func TestEveryResponseRenewsTheLease(t *testing.T) {
	forCalls(t, "Acquire Release Extend Store ExpectJob", func(t *testing.T, h holder, call func() error) {
		unrelated := h.Acquire(h.client.Mutex("z"))
		time.Sleep(time.Second)
		require.NoError(t, call())
		require.True(t, near(time.Until(unrelated.ValidUntil()), leaseDuration), "the lease was not renewed")
	})
}

func TestUnansweredCallIsSettledLater(t *testing.T) {
	forCalls(t, "Acquire Release Extend Store Upgrade ExpectJob", func(t *testing.T, h holder, call func() error) {
		h.line.Cut()
		err := call()
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		h.line.Heal()
		time.Sleep(time.Second)
		h.WantSettled(h.client, h.line)
		require.NoError(t, call(), "the second call")
	})
}

// Otherwise an idle session would never let the service forget its responses.
func TestRenewalAcknowledgesResponses(t *testing.T) {
	forCalls(t, "Extend", func(t *testing.T, h holder, call func() error) {
		require.NoError(t, call())
		time.Sleep(ttl / 2)
		require.Greater(t, h.line.Sent(api.OpRenew)[0].Mark, h.line.Sent(api.OpExtend)[0].Seq, "the mark is stuck")
	})
}

func TestOverloadErrorKinds(t *testing.T) {
	err := fmt.Errorf("node n1: %w", &backend.OverloadError{What: "streams of one node: 4096", RetryAfter: time.Second})
	if !errors.Is(err, lockapi.ErrOverloaded) || !errors.Is(err, lockapi.ErrUnavailable) ||
		errors.Is(err, lockapi.ErrUnknown) ||
		errors.Is(err, lockapi.ErrLimit) {
		t.Errorf("kinds of %v", err)
	}
	const want = "node n1: overloaded: refused before anything was done (streams of one node: 4096); try again in 1s"
	if err.Error() != want {
		t.Errorf("%q, want %q", err, want)
	}
}

// The backoff is at least RetryAfter, jittered and capped.
func TestPauseAfter(t *testing.T) {
	for _, c := range []struct{ asked, least, most time.Duration }{
		{0, 0, 10 * time.Millisecond},
		{2 * time.Second, 2 * time.Second, 3 * time.Second},
		{time.Hour, 10 * time.Second, 15 * time.Second},
		{-time.Second, 0, 10 * time.Millisecond},
	} {
		seen := map[time.Duration]bool{}
		for range 50 {
			d := backend.PauseAfter(&backend.OverloadError{RetryAfter: c.asked}, 0)
			if d < c.least || d > c.most {
				t.Errorf("asked for %v, paused for %v", c.asked, d)
			}
			seen[d] = true
		}
		if len(seen) < 2 {
			t.Errorf("asked for %v: always the same pause", c.asked)
		}
	}
}

// The client retries the acquire after RetryAfter. It succeeds and is executed only once.
func TestOverloadDelaysRetries(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Forget()
		full := time.Now().Add(8 * time.Second)
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAcquire && time.Now().Before(full) {
				return api.Result{}, &backend.OverloadError{What: "a queue", RetryAfter: 3 * time.Second}
			}
			return pass()
		}, nil)
		w.Release(w.Acquire(c.Mutex("x")))
		asked := l.Sent(api.OpAcquire)
		for i := range asked[1:] {
			if apart := asked[i+1].At.Sub(asked[i].At); apart < 3*time.Second {
				t.Errorf("asked again after %v", apart)
			}
		}
		if len(l.Executed(api.OpAcquire)) != 1 {
			t.Errorf("executed %d times", len(l.Executed(api.OpAcquire)))
		}
		// A renewal does not wait until its session has expired.
		g := w.Take(c.Mutex("x").Acquire)
		full = time.Now().Add(ttl / 2)
		l.Behave(func(_ context.Context, _ api.Command, pass sessiontest.Pass) (api.Result, error) {
			if time.Now().Before(full) {
				return api.Result{}, &backend.OverloadError{What: "a queue", RetryAfter: time.Hour}
			}
			return pass()
		}, nil)
		time.Sleep(2 * ttl)
		if !g.Valid() {
			t.Error("a session waited for its own end")
		}
	})
}

// forbid makes the access policy deny these ops, or all ops.
func forbid(l *sessiontest.Line, only ...api.Op) {
	l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if len(sessiontest.Ops([]sessiontest.Said{{Command: c}}, only...)) > 0 {
			return api.Result{}, fmt.Errorf("%w: who are you?", lockapi.ErrForbidden)
		}
		return pass()
	}, func(api.Outcome) bool { return false })
}

// A new policy omits a client that holds one lock and waits for another. The client is never
// notified that its session has expired.
func TestForbiddenForLong(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		held := w.Acquire(c.Mutex("x"))
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("wanted").Acquire(w.Ctx)
			failed <- err
		}()
		synctest.Wait()
		forbid(l)
		assert.ErrorIs(t, <-failed, lockapi.ErrForbidden, "the acquire that waits")
		if cause := held.Err(); !errors.Is(cause, lockapi.ErrLost) {
			t.Errorf("cause %v", cause)
		}
		for range 2 {
			if _, err := c.Mutex("y").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) {
				t.Errorf("another acquire: %v", err)
			}
		}
		l.Heal()
		w.Release(w.Acquire(c.Mutex("x")))
	})
}

// The session survives if the right is restored within the TTL.
func TestForbiddenForAWhile(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		first := w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		held := w.Acquire(c.Mutex("x"))
		granted := w.Begin(c.Mutex("wanted"))
		synctest.Wait()
		forbid(l)
		time.Sleep(ttl / 2)
		if _, err := c.Mutex("y").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("an acquire meanwhile: %v", err)
		}
		l.Heal()
		time.Sleep(3 * ttl)
		if !held.Valid() {
			t.Errorf("lost: %v", held.Err())
		}
		w.Release(first)
		w.Release(<-granted)
		w.Release(held)
	})
}

// There was no leader for longer than the TTL. The first node to respond has an old policy that
// omits the client.
func TestForbiddenAfterAnOutage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		p := c.Mutex("wanted").AcquireAsync(w.Ctx)
		w.WantPosition(p, 1)
		before := c.Session()
		refuseOne := func() {
			refused := make(chan struct{})
			once := sync.OnceFunc(func() { close(refused) })
			l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
				l.Heal()
				once()
				return api.Result{}, lockapi.ErrForbidden
			}, nil)
			<-refused
		}
		refuseOne() // the next response resets this denial
		time.Sleep(2 * ttl)
		w.Stall(2 * ttl)
		refuseOne()
		w.Release(held)
		g, err := p.Result()
		if err != nil || c.Session() != before {
			t.Errorf("the session has not lasted: %v", err)
		}
		w.Release(g)
	})
}

// An acquire is executed and its response is lost. Then the policy denies the name, so the acquire
// cannot be retried.
func TestForbiddenAfterItWasSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("before")))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op != api.OpAcquire {
				return pass()
			}
			_, _ = pass()
			forbid(l, api.OpAcquire)
			return api.Result{}, sessiontest.ErrLine
		}, nil)
		if _, err := c.Mutex("x").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) ||
			errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want ErrForbidden, and not ErrUnknown", err)
		}
		w.WantIdle("x")
	})
}

// So many acquires are executed and lose their responses that the window has no room to withdraw
// them all together. Then the policy denies their name. The client can still release its other
// locks.
func TestManyForbiddenAfterTheyWereSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		held, releaseAll := w.Acquire(c.Mutex("held")), w.holdMany(c)
		l.LoseAcquireResponses()
		ctx, cancel := context.WithTimeout(w.Ctx, time.Minute)
		defer cancel()
		var asked sync.WaitGroup
		for range api.WindowSize {
			asked.Go(func() {
				if _, err := c.RWMutex("x").RAcquire(ctx); !errors.Is(err, lockapi.ErrForbidden) {
					t.Errorf("got %v; want ErrForbidden", err)
				}
			})
		}
		synctest.Wait()
		releaseAll()
		forbid(l, api.OpAcquire)
		asked.Wait()
		if err := held.Release(ctx); err != nil {
			t.Error(err)
			return
		}
		w.WantIdle("x")
	})
}

// The policy denies a name for which an acquire waits. The acquire keeps its position, but cannot
// read it.
func TestForbiddenPosition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		p := c.Mutex("x").AcquireAsync(w.Ctx)
		w.WantPosition(p, 1)
		forbid(l, api.OpAcquire)
		ctx, cancel := context.WithTimeout(w.Ctx, time.Minute)
		defer cancel()
		if _, err := p.Position(ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("got %v; want ErrForbidden", err)
		}
		l.Heal()
		w.WantPosition(p, 1)
		w.Release(held)
		w.Release(w.Granted(p))
	})
}

// A session is opened, and then the policy denies attaching to it.
func TestForbiddenAttach(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		healthy := l.Backend
		l.Backend = noAttach{healthy}
		if _, err := c.Mutex("x").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("got %v; want ErrForbidden", err)
		}
		l.Backend = healthy
		w.Release(w.Acquire(c.Mutex("x")))
	})
}

type noAttach struct{ backend.Backend }

func (noAttach) Attach(context.Context, backend.Attachment) (<-chan api.Outcome, error) {
	return nil, lockapi.ErrForbidden
}

// One node receives an acquire and then fails. The other nodes reject it without effect. The first
// might have executed it, so the error is ErrUnknown, and the acquire is eventually withdrawn.
func TestRejectionAfterUnknownOutcome(t *testing.T) {
	for name, refusal := range map[string]error{
		"unavailable": lockapi.ErrUnavailable,
		"overloaded":  &backend.OverloadError{What: "a queue", RetryAfter: 10 * time.Millisecond},
		"for good":    lockapi.ErrUnsupported,
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.Client(lockapi.Options{})
				w.Release(w.Acquire(c.Mutex("warm")))
				var taken atomic.Bool
				l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
					if c.Op != api.OpRenew && !taken.Swap(true) {
						_, _ = pass()
						return api.Result{}, sessiontest.ErrLine
					}
					return api.Result{}, refusal
				}, nil)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				g, err := c.Mutex("x").Acquire(ctx)
				if g != nil || !errors.Is(err, lockapi.ErrUnknown) || errors.Is(err, lockapi.ErrNotAcquired) {
					t.Errorf("%v, %v; one node has it", g, err)
				}
				if v := w.Show("x"); len(v.Holders) != 1 {
					t.Errorf("nothing was to be in doubt: %+v", v)
				}
				l.Heal()
				time.Sleep(time.Second)
				w.WantIdle("x")
			})
		})
	}
}
