package backendtest

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A user is a client whose methods fail the test on any unexpected outcome.
type user struct {
	*lockapi.Client
	t   *testing.T
	ctx context.Context
}

// newUser returns a user of b, whose client is closed at the end of the test.
func newUser(t *testing.T, b backend.Backend) *user {
	t.Helper()
	return newUserWith(t, b, lockapi.Options{})
}

func newUserWith(t *testing.T, b backend.Backend, o lockapi.Options) *user {
	t.Helper()
	o.Label = "backendtest"
	c, err := lockapi.New(b, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(testContext(t)); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return &user{Client: c, t: t, ctx: testContext(t)}
}

// A lock is anything that can be acquired: a Mutex, an RWMutex, an All, a reading or a some.
type lock interface {
	Acquire(ctx context.Context) (*lockapi.Grant, error)
	TryAcquire(ctx context.Context) (*lockapi.Grant, error)
	AcquireAsync(ctx context.Context) *lockapi.Pending
}

// reading is the read side of an RWMutex.
type reading struct{ of *lockapi.RWMutex }

func (r reading) Acquire(ctx context.Context) (*lockapi.Grant, error) { return r.of.RAcquire(ctx) }
func (r reading) TryAcquire(ctx context.Context) (*lockapi.Grant, error) {
	return r.of.TryRAcquire(ctx)
}
func (r reading) AcquireAsync(ctx context.Context) *lockapi.Pending { return r.of.RAcquireAsync(ctx) }

// some is a number of permits of a semaphore.
type some struct {
	n  int
	of *lockapi.Semaphore
}

func (s some) Acquire(ctx context.Context) (*lockapi.Grant, error) { return s.of.Acquire(ctx, s.n) }
func (s some) TryAcquire(ctx context.Context) (*lockapi.Grant, error) {
	return s.of.TryAcquire(ctx, s.n)
}
func (s some) AcquireAsync(ctx context.Context) *lockapi.Pending { return s.of.AcquireAsync(ctx, s.n) }

// take acquires a lock that is free.
func (u *user) take(l lock) *lockapi.Grant {
	u.t.Helper()
	g, err := l.TryAcquire(u.ctx)
	if err != nil {
		u.t.Fatalf("not free: %v", err)
	}
	if !g.Valid() {
		u.t.Fatalf("the grant of %q has ended: %v", g.Name, g.Err())
	}
	return g
}

// refused expects this kind of error from TryAcquire.
func (u *user) refused(l lock, kind error) {
	u.t.Helper()
	_ = u.refusal(l, kind)
}

// refusal is like refused, and returns the error.
func (u *user) refusal(l lock, kind error) error {
	u.t.Helper()
	g, err := l.TryAcquire(u.ctx)
	if !errors.Is(err, kind) {
		u.t.Fatalf("%+v, %v; want: %v", g, err, kind)
	}
	return err
}

// busy expects another owner to hold the lock.
func (u *user) busy(l lock) {
	u.t.Helper()
	u.refused(l, lockapi.ErrNotAcquired)
}

// queue starts an acquire, which must wait at this position.
func (u *user) queue(l lock, place int) *lockapi.Pending {
	u.t.Helper()
	p := l.AcquireAsync(u.ctx)
	u.waits(p, place)
	return p
}

// waits expects an acquire to wait at this position. A response can be slightly stale: on a busy
// host, a node retries a command, and the second response arrives after the next query.
func (u *user) waits(p *lockapi.Pending, place int) {
	u.t.Helper()
	for last := 0; ; {
		at, err := p.Position(u.ctx)
		if err != nil {
			u.t.Fatalf("place %d, %v; want %d", last, err, place)
		}
		last = at
		if at == place {
			return
		}
	}
}

// granted returns the grant of a queued acquire.
func (u *user) granted(p *lockapi.Pending) *lockapi.Grant {
	u.t.Helper()
	g, err := p.Result()
	if err != nil {
		u.t.Fatalf("not granted: %v", err)
	}
	return g
}

// withdraw cancels a queued acquire.
func (u *user) withdraw(p *lockapi.Pending) {
	u.t.Helper()
	p.Cancel()
	if _, err := p.Result(); !errors.Is(err, context.Canceled) {
		u.t.Fatalf("withdrawn: %v", err)
	}
}

func (u *user) release(grants ...*lockapi.Grant) {
	u.t.Helper()
	for _, g := range grants {
		if err := g.Release(u.ctx); err != nil {
			u.t.Fatalf("release: %v", err)
		}
	}
}
