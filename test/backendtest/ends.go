package backendtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func endClauses() []clause {
	return []clause{
		{"a call under a context that has ended has no effect, or can be retried", 0, endedContext},
		{"an acquire under a context that has ended acquires nothing", 0, endedAcquire},
		{"an acquire with a deadline gives up", 0, acquireWithDeadline},
		{"a release under a context that has ended releases nevertheless", 0, endedRelease},
		{"an inspection under a context that has ended is an error", 0, endedInspect},
		{"a client that is closed holds nothing", 0, closedHoldsNothing},
		{"a closed client acquires nothing", 0, closedAcquiresNothing},
		{"closing one client of a backend does not affect another", 0, closeLeavesOthers},
	}
}

func endedContext(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	ctx, cancel := context.WithCancel(s.ctx)
	cancel()
	c := s.acquire(name("ended"), 0, 0)
	r, err := b.Do(ctx, c)
	if err != nil && !errors.Is(err, lockapi.ErrUnknown) && !errors.Is(err, lockapi.ErrUnavailable) {
		t.Errorf("got %+v, %v; want success, ErrUnknown or ErrUnavailable", r, err)
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("the context's error is missing: %v", err)
	}
	s.want(s.do(c), api.StatusOK) // the same command still works
	if _, err := b.Attach(ctx, s.attachment()); err == nil {
		t.Error("attached under a context that has ended")
	}
}

func ended(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

func endedAcquire(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("ended"))
	for _, acquire := range []func(context.Context) (*lockapi.Grant, error){m.Acquire, m.TryAcquire} {
		if g, err := acquire(ended(u.ctx)); !errors.Is(err, context.Canceled) {
			t.Errorf("got %+v, %v; want context.Canceled", g, err)
		}
	}
	u.take(m)
}

func acquireWithDeadline(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("deadline")
	g := u.take(u.Mutex(n))
	short, cancel := context.WithTimeout(other.ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := other.Mutex(n).Acquire(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("acquire with a deadline: %v", err)
	}
	u.release(g)
	// The other user's wait might be withdrawn only now, because its acquire waits only briefly for
	// the withdrawal.
	if _, err := u.Mutex(n).Acquire(u.ctx); err != nil {
		t.Errorf("after the other has given up: %v", err)
	}
}

func endedRelease(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("release")
	g := u.take(u.Mutex(n))
	waiting := other.queue(other.Mutex(n), 1)
	if err := g.Release(ended(u.ctx)); err != nil && !errors.Is(err, lockapi.ErrUnknown) {
		t.Errorf("release: %v", err)
	}
	other.granted(waiting)
}

func endedInspect(t *testing.T, b backend.Backend) {
	ctx := ended(testContext(t))
	if v, err := b.Inspect(ctx, backend.Query{Name: "x"}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %+v, %v; want context.Canceled", v, err)
	}
}

func closedHoldsNothing(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	var grants []*lockapi.Grant
	for range 5 {
		grants = append(grants, u.take(u.Mutex(name("closed"))))
	}
	for range 2 {
		if err := u.Close(u.ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	}
	for _, g := range grants {
		if cause := g.Err(); g.Valid() || !errors.Is(cause, lockapi.ErrClosed) {
			t.Errorf("valid %v, cause %v", g.Valid(), cause)
		}
		other.take(other.Mutex(g.Name))
	}
}

func closedAcquiresNothing(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("closed")
	if err := u.Close(u.ctx); err != nil {
		t.Errorf("close: %v", err)
	}
	u.refused(u.Mutex(n), lockapi.ErrClosed)
	if _, err := u.Mutex(n).AcquireAsync(u.ctx).Result(); !errors.Is(err, lockapi.ErrClosed) {
		t.Errorf("in the background: %v", err)
	}
	other.take(other.Mutex(n))
}

func closeLeavesOthers(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("others")
	g := other.take(other.Mutex(n))
	u.take(u.Mutex(name("closed")))
	if err := u.Close(u.ctx); err != nil {
		t.Errorf("close: %v", err)
	}
	if !g.Valid() {
		t.Error("the grant of another client has ended")
	}
	other.release(g)
	other.take(other.Mutex(n))
}
