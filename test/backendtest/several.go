package backendtest

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func severalClauses() []clause {
	return []clause{
		{"several names are held together or not at all", shared | semaphores | atomically | fencing, severalNames},
		{"a conflict says what it conflicts with", shared | semaphores | atomically, conflicts},
		{"if one name is held, none of the others is acquired", atomically, oneBusyName},
		{"if one name conflicts, none of the others is acquired", atomically | semaphores, oneConflict},
		{"acquires of the same names in opposite orders both get them", atomically | fair, oppositeOrders},
		{"a waiting acquire blocks later ones of its free names", atomically | fair, blocksFreeNames},
		{"taking names one at a time, in order, works next to taking them at once", atomically, oneAtATime},
		{"an owner does not wait for those names that it holds", atomically | fair, ownerHoldsOneName},
		{"the release of several names lets all their waiters in", atomically | fair, releasesAllNames},
		{"each name has its token", atomically | fencing, tokenOfEachName},
	}
}

func severalNames(t *testing.T, b backend.Backend) {
	s, other := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	prefix := name("several")
	wants := []api.LockSpec{
		backend.Exclusive(prefix + "/b"), backend.Shared(prefix + "/c"), backend.Permits(prefix+"/a", 1, 2),
		backend.Exclusive(prefix + "/d"),
	}
	held := other.hold(prefix + "/d")
	busy := s.want(s.do(s.acquireAs("o", 0, wants...)), api.StatusBusy)
	if blamed, _ := busy.Blamed(); blamed != 3 {
		t.Errorf("got %+v; want the fourth name to be busy", busy)
	}
	events := s.attach(s.ctx)
	c := s.acquireAs("o", api.Forever, wants...)
	s.want(s.do(c), api.StatusQueued)
	if v := s.inspect(wants[0].Name); len(v.Holders) != 0 || len(v.Waiters) != 1 {
		t.Errorf("one name is held before all are free: %+v", v)
	}
	other.want(other.do(other.release(held.Grant)), api.StatusOK)
	o := s.nextIs(events, api.OutcomeGranted, api.StatusOK)
	all := append([]api.Token{o.Result.Token}, o.Result.Rest.All()...)
	if o.Key.Seq != c.Seq || len(all) != len(wants) {
		t.Fatalf("%+v, tokens %v", o, all)
	}
	for i := range wants {
		if v := s.inspect(wants[i].Name); len(v.Holders) != 1 || v.Holders[0].Token != all[i] {
			t.Errorf("%q with token %d: %+v", wants[i].Name, all[i], v)
		}
	}
	s.seen = o.Event
	s.want(s.do(s.release(o.Result.Grant)), api.StatusOK)
	for i := range wants {
		if v := s.inspect(wants[i].Name); v.Kind != 0 {
			t.Errorf("after the release: %+v", v)
		}
	}
	// An acquire that need not wait gets its tokens in the same form.
	r := s.want(s.do(s.acquireAs("o", 0, wants...)), api.StatusOK)
	if len(r.Rest.All()) != len(wants)-1 {
		t.Errorf("got %+v; want a token for each further name", r)
	}
	many := make([]api.LockSpec, api.SpecsMax+1)
	for i := range many {
		many[i] = backend.Exclusive(prefix + string(rune('A'+i)))
	}
	if r := s.want(s.do(s.acquireAs("o", 0, many...)), api.StatusInvalid); r.Limit != api.LimitSpecs {
		t.Errorf("too many names: %+v", r)
	}
	s.want(s.do(s.acquireAs("o", 0, many[:api.SpecsMax]...)), api.StatusOK)
	if r := s.want(s.do(s.acquireAs("o", 0, many[0], many[1], many[0])), api.StatusInvalid); r.Limit != api.LimitSpecs {
		t.Errorf("a name twice: %+v", r)
	}
}

func conflicts(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	lock, pool := name("lock"), name("pool")
	s.want(s.do(s.acquireAs("o", 0, backend.Shared(lock))), api.StatusOK)
	s.want(s.do(s.acquireAs("o", 0, backend.Permits(pool, 1, 8))), api.StatusOK)
	r := s.want(s.do(s.acquireAs("p", 0, backend.Shared(lock), backend.Exclusive(pool))), api.StatusKindConflict)
	if blamed, _ := r.Blamed(); blamed != 1 {
		t.Errorf("got %+v; want a conflict at the second name", r)
	}
	s.want(s.do(s.acquireAs("o", 0, backend.Exclusive(lock))), api.StatusModeConflict)
}

func oneBusyName(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	x := name("x")
	y := name("y")
	z := name("z")
	u.take(u.Mutex(y))
	other.busy(other.All(lockapi.Exclusive(x), lockapi.Exclusive(y), lockapi.Exclusive(z)))
	u.take(u.All(lockapi.Exclusive(x), lockapi.Exclusive(z)))
}

func oneConflict(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	x, pool := name("x"), name("pool")
	u.take(some{1, u.Semaphore(pool, 2)})
	want, conflict := lockapi.Exclusive(pool), new(lockapi.ConflictError)
	if err := u.refusal(u.All(lockapi.Exclusive(x), want), lockapi.ErrConflict); !errors.As(err, &conflict) ||
		conflict.Spec != want {
		t.Errorf("%v; want a conflict of %+v", err, want)
	}
	u.take(u.Mutex(x))
}

func oppositeOrders(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	x, y := name("x"), name("y")
	one, two := u.take(u.Mutex(x)), other.take(other.Mutex(y))
	first := u.queue(u.All(lockapi.Exclusive(x), lockapi.Exclusive(y)), 1)
	second := other.queue(other.All(lockapi.Exclusive(y), lockapi.Exclusive(x)), 2)
	u.release(one)
	u.waits(first, 1)
	other.release(two)
	g := u.granted(first)
	other.waits(second, 1)
	u.release(g)
	other.granted(second)
}

func blocksFreeNames(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	held, free := name("held"), name("free") // free sorts first: on etcd, the set would not block it otherwise
	u.take(u.Mutex(held))
	both := other.queue(other.All(lockapi.Exclusive(held), lockapi.Exclusive(free)), 1)
	u.busy(u.Mutex(free))
	later := u.queue(u.Mutex(free), 2)
	other.withdraw(both)
	u.granted(later)
}

func oneAtATime(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	x, y := name("x"), name("y")
	first := u.take(u.Mutex(x).WithReentrantOwner("o")) // the owner declares the nesting
	both := other.queue(other.All(lockapi.Exclusive(y), lockapi.Exclusive(x)), 1)
	second := u.granted(u.Mutex(y).WithReentrantOwner("o").AcquireAsync(u.ctx))
	u.release(first)
	u.release(second)
	other.granted(both)
}

func ownerHoldsOneName(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	x, y := name("x"), name("y")
	first := u.take(u.Mutex(x).WithReentrantOwner("o"))
	waiting := other.queue(other.Mutex(x), 1)
	both := u.take(u.All(lockapi.Exclusive(y), lockapi.Exclusive(x)).WithReentrantOwner("o"))
	u.release(first)
	other.waits(waiting, 1)
	u.release(both)
	other.granted(waiting)
}

func releasesAllNames(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	var wants []lockapi.LockSpec
	for range 10 {
		wants = append(wants, lockapi.Exclusive(name("released")))
	}
	g := u.take(u.All(wants...))
	var waiting []*lockapi.Pending
	for _, w := range wants {
		waiting = append(waiting, other.queue(other.Mutex(w.Name), 1))
	}
	u.release(g)
	for _, p := range waiting {
		other.granted(p)
	}
}

func tokenOfEachName(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	x, y := name("x"), name("y")
	last := api.Token(0)
	for range 3 {
		g := u.take(u.All(lockapi.Exclusive(y), lockapi.Exclusive(x)))
		least, greatest := min(g.TokenOf(x), g.TokenOf(y)), max(g.TokenOf(x), g.TokenOf(y))
		if api.Token(least) <= last || least == greatest || g.TokenOf("other") != 0 {
			t.Errorf("tokens %d and %d after %d", g.TokenOf(x), g.TokenOf(y), last)
		}
		last = api.Token(greatest)
		u.release(g)
	}
}
