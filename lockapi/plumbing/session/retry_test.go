package session_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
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
