package backendtest

import (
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
