package backendtest

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

func deadlockClauses() []clause {
	return []clause{
		{"the acquire that completes a cycle fails, and the other clients continue", detects, deadlock},
		{"an acquire within a grant of another session belongs to it", detects, deadlockOfProcesses},
		{"a client that wants to can wait in a deadlock", detects, waitsInDeadlock},
		{"an acquire within a grant of the same lock is a deadlock", 0, nestedInItself},
		{"only a reader can be nested in a reader", shared, nestedInReader},
		{"nested permits are a deadlock if they exceed the limit together", semaphores, nestedPermits},
		{"an acquire does not wait if too many do", detects, maxWaiters},
	}
}

// crossed returns grants for a and b, and a queued acquire of b that is nested in the first.
func crossed(one, two *user, a, b string) (ga, gb *lockapi.Grant, waits *lockapi.Pending) {
	ga, gb = one.take(one.Mutex(a)), two.take(two.Mutex(b))
	waits = one.Mutex(b).AcquireAsync(kit.GrantContext(ga))
	one.waits(waits, 1)
	return ga, gb, waits
}

func deadlock(t *testing.T, b backend.Backend) {
	one, two := newUser(t, b), newUser(t, b)
	n, m := name("a"), name("b")
	_, gb, waits := crossed(one, two, n, m)
	_, err := two.Mutex(n).Acquire(kit.GrantContext(gb))
	var why *lockapi.DeadlockError
	if !errors.Is(err, lockapi.ErrDeadlock) || !errors.As(err, &why) || len(why.Cycle) != 2 || why.Cycle[0].Name != n ||
		why.Cycle[1].Name != m {
		t.Errorf("got %v; want ErrDeadlock with a cycle of both locks", err)
	}
	two.refused(two.Mutex(n), lockapi.ErrNotAcquired) // it is still held
	two.release(gb)
	one.granted(waits)
}

func deadlockOfProcesses(t *testing.T, b backend.Backend) {
	one := newUser(t, b)
	two := newUser(t, b)
	child := newUser(t, b)
	n, m := name("a"), name("b")
	_, gb, _ := crossed(one, two, n, m)
	chain := gb.Chain()
	if _, err := child.Mutex(n).Acquire(lockapi.Within(child.ctx, chain)); !errors.Is(err, lockapi.ErrDeadlock) {
		t.Errorf("got %v; want ErrDeadlock", err)
	}
}

func waitsInDeadlock(t *testing.T, b backend.Backend) {
	one, two := newUser(t, b), newUserWith(t, b, lockapi.Options{WaitInDeadlocks: true})
	n, m := name("a"), name("b")
	ga, gb, waits := crossed(one, two, n, m)
	other := two.Mutex(n).AcquireAsync(kit.GrantContext(gb))
	two.waits(other, 1)
	one.release(ga) // cancels its context, and with it the nested wait
	if _, err := waits.Result(); err == nil {
		t.Error("the wait continues after its grant has ended")
	}
	two.granted(other)
}

// tryWithin expects the error want from a try under ctx.
func tryWithin(ctx context.Context, t *testing.T, try func(context.Context) (*lockapi.Grant, error), want error) {
	t.Helper()
	if _, err := try(ctx); !errors.Is(err, want) {
		t.Fatalf("got %v; want %v", err, want)
	}
}

// After ErrNotAcquired, the caller would skip its work, although no other client does it.
func nestedInItself(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("nested"))
	g := u.take(m)
	within := context.WithoutCancel(kit.GrantContext(g))
	tryWithin(within, t, m.TryAcquire, lockapi.ErrDeadlock)
	tryWithin(within, t, m.Acquire, lockapi.ErrDeadlock)
	tryWithin(lockapi.Within(u.ctx, g.Chain()), t, m.TryAcquire, lockapi.ErrDeadlock)
	tryWithin(within, t, u.Mutex(name("other")).TryAcquire, nil)
	u.refused(m, lockapi.ErrNotAcquired) // another goroutine is another holder
	u.release(g)
	tryWithin(within, t, m.TryAcquire, nil)

	owned := u.Mutex(name("reentrant")).WithReentrantOwner("me")
	within = kit.GrantContext(u.take(owned))
	tryWithin(within, t, owned.WithReentrantOwner("you").TryAcquire, lockapi.ErrDeadlock)
	tryWithin(within, t, owned.TryAcquire, nil)

	patient := newUserWith(t, b, lockapi.Options{WaitInDeadlocks: true})
	m = patient.Mutex(name("undetected"))
	tryWithin(kit.GrantContext(patient.take(m)), t, m.TryAcquire, lockapi.ErrNotAcquired)
}

func nestedInReader(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	n := name("read")
	within := kit.GrantContext(u.take(u.All(lockapi.Shared(n))))
	tryWithin(within, t, u.RWMutex(n).TryAcquire, lockapi.ErrDeadlock)
	tryWithin(within, t, u.RWMutex(n).TryRAcquire, nil)

	written := u.RWMutex(name("written"))
	tryWithin(kit.GrantContext(u.take(written)), t, written.TryRAcquire, lockapi.ErrDeadlock)
}

func nestedPermits(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	n := name("permits")
	one, two := u.All(lockapi.Permits(n, 1, 3)), u.All(lockapi.Permits(n, 2, 3))
	outer := kit.GrantContext(u.take(one))
	inner, cancel := u.take(one).Context(outer)
	defer cancel()
	tryWithin(outer, t, two.TryAcquire, lockapi.ErrNotAcquired) // the second grant can end first
	tryWithin(inner, t, two.TryAcquire, lockapi.ErrDeadlock)
	tryWithin(inner, t, one.TryAcquire, nil)

	owned := u.All(lockapi.Permits(name("owned"), 2, 3)).WithReentrantOwner("me")
	tryWithin(kit.GrantContext(u.take(owned)), t, owned.TryAcquire, lockapi.ErrDeadlock)
}

func maxWaiters(t *testing.T, b backend.Backend) {
	one, two := newUser(t, b), newUser(t, b)
	n := name("short queue")
	g := one.take(one.Mutex(n))
	first := two.queue(two.Mutex(n).WithMaxWaiters(1), 1)
	if _, err := two.Mutex(n).WithMaxWaiters(1).Acquire(two.ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
		t.Errorf("got %v; want ErrNotAcquired", err)
	}
	one.release(g)
	two.release(two.granted(first))
}
