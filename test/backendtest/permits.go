package backendtest

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func permitClauses() []clause {
	return []clause{
		{"each acquire has its own permits and token", semaphores | fencing, permits},
		{"at most the limit is held", semaphores, permitsAreCounted},
		{"an acquire of many permits is not overtaken by smaller ones", semaphores | fair, manyAreNotOvertaken},
		{"a withdrawn acquire of many permits lets smaller ones in", semaphores | fair, withdrawnManyLetsFewIn},
		{"one release can grant several acquires", semaphores | fair, oneReleaseGrantsSeveral},
		{"an owner does not get the same permit again", semaphores, permitsAreNotReentrant},
		{"another limit is refused while permits are held, or the smallest counts", semaphores, limitsDisagree},
		{"the limit can change when no client holds permits", semaphores, limitChanges},
		{"a name is either a lock or a semaphore", semaphores, kindsConflict},
		{"a semaphore is locked when all permits are held", semaphores, allPermitsLocked},
	}
}

func permits(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	events := s.attach(s.ctx)
	n := name("permits")
	one := s.want(s.do(s.acquireAs("o", 0, backend.Permits(n, 2, 5))), api.StatusOK)
	two := s.want(s.do(s.acquireAs("o", 0, backend.Permits(n, 3, 5))), api.StatusOK)
	if one.Token == two.Token || two.Count != 1 {
		t.Errorf("permits were re-entered: %+v", two)
	}
	s.want(s.do(s.acquireAs("o", 0, backend.Permits(n, 1, 5))), api.StatusBusy)
	waiting := s.acquireAs("o", api.Forever, backend.Permits(n, 4, 5))
	s.want(s.do(waiting), api.StatusQueued)
	s.want(s.do(s.release(one.Grant)), api.StatusOK)
	if v := s.inspect(n); v.Kind != api.KindSemaphore || v.Limit != 5 || len(v.Holders) != 1 ||
		v.Holders[0].Permits != 3 || v.Waiters[0].Permits != 4 {
		t.Errorf("got %+v; want a limit of 5, with 3 permits held and 4 awaited", v)
	}
	s.want(s.do(s.release(two.Grant)), api.StatusOK)
	if o := s.nextIs(events, api.OutcomeGranted, api.StatusOK); o.Key.Seq != waiting.Seq {
		t.Errorf("the grant of the waiting acquire: %+v", o)
	}
}

func permitsAreCounted(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("counted")
	two := u.take(some{2, u.Semaphore(n, 3)})
	other.busy(some{2, other.Semaphore(n, 3)})
	one := other.take(some{1, other.Semaphore(n, 3)})
	u.busy(some{1, u.Semaphore(n, 3)})
	u.release(two)
	u.busy(some{3, u.Semaphore(n, 3)})
	u.take(some{2, u.Semaphore(n, 3)})
	other.release(one)
	other.take(some{1, other.Semaphore(n, 3)})
}

func manyAreNotOvertaken(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("many")
	held := u.take(some{2, u.Semaphore(n, 3)})
	many := other.queue(some{3, other.Semaphore(n, 3)}, 1)
	u.busy(some{1, u.Semaphore(n, 3)}) // although a permit is free
	few := u.queue(some{1, u.Semaphore(n, 3)}, 2)
	u.release(held)
	all := other.granted(many)
	u.waits(few, 1)
	other.release(all)
	u.granted(few)
}

func withdrawnManyLetsFewIn(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("many")
	u.take(some{2, u.Semaphore(n, 3)})
	many := other.queue(some{2, other.Semaphore(n, 3)}, 1)
	few := u.queue(some{1, u.Semaphore(n, 3)}, 2)
	other.withdraw(many)
	u.granted(few)
}

func oneReleaseGrantsSeveral(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	pool := u.Semaphore(name("several"), 3)
	held := u.take(some{3, pool})
	one := u.queue(some{1, pool}, 1)
	two := u.queue(some{2, pool}, 2)
	more := u.queue(some{1, pool}, 3)
	u.release(held)
	first, second := u.granted(one), u.granted(two)
	u.waits(more, 1)
	u.release(first, second)
	u.granted(more)
}

func permitsAreNotReentrant(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	pool := u.All(lockapi.Permits(name("owner"), 1, 2)).WithReentrantOwner("o")
	first := u.take(pool)
	if second := u.take(pool); second.Count() != 1 {
		t.Errorf("count %d", second.Count())
	}
	u.busy(pool)
	u.release(first)
	u.take(pool)
}

func limitsDisagree(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("limits")
	held := u.take(some{1, u.Semaphore(n, 3)})
	if b.Capabilities().Resizing {
		similar := other.queue(some{2, other.Semaphore(n, 2)}, 1) // while another permit is held
		u.busy(some{1, u.Semaphore(n, 3)})                        // which is not overtaken
		u.release(held)
		other.release(other.granted(similar))
		held = u.take(some{1, u.Semaphore(n, 3)})
		small := other.queue(some{1, other.Semaphore(n, 1)}, 1)
		u.release(u.take(some{1, u.Semaphore(n, 3)})) // a limit of at most half lets others go first
		u.release(held)
		one := other.granted(small)
		u.busy(some{1, u.Semaphore(n, 3)})
		other.release(one)
		u.take(some{2, u.Semaphore(n, 8)})
		other.take(some{1, other.Semaphore(n, 3)})
		u.busy(some{1, u.Semaphore(n, 8)})
		return
	}
	for _, limit := range []int{1, 2, 4} {
		conflict := new(lockapi.ConflictError)
		err := other.refusal(some{1, other.Semaphore(n, limit)}, lockapi.ErrConflict)
		if !errors.As(err, &conflict) || conflict.Limit != 3 {
			t.Errorf("limit %d: %v", limit, err)
		}
	}
	other.take(some{2, other.Semaphore(n, 3)}) // nothing was changed
}

func limitChanges(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	n := name("limit")
	for _, limit := range []int{3, 1, 5} {
		g := u.take(some{limit, u.Semaphore(n, limit)})
		u.busy(some{1, u.Semaphore(n, limit)})
		u.release(g)
	}
}

func kindsConflict(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	n := name("kind")
	m, pool := u.Mutex(n), some{1, u.Semaphore(n, 1)}
	for range 2 {
		g := u.take(m)
		u.refused(pool, lockapi.ErrConflict)
		u.release(g)
		g = u.take(pool)
		u.refused(m, lockapi.ErrConflict)
		u.release(g)
	}
}

func allPermitsLocked(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	pool := u.Semaphore(name("locked"), 3)
	for i, n := range []int{1, 1, 1} {
		if locked, err := pool.IsLocked(u.ctx); err != nil || locked {
			t.Errorf("locked with %d of 3 permits: %v", i, err)
		}
		u.take(some{n, pool})
	}
	if locked, err := pool.IsLocked(u.ctx); err != nil || !locked {
		t.Errorf("not locked with all permits: %v", err)
	}
}
