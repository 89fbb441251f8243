package backendtest

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func tokenClauses() []clause {
	return []clause{
		{"tokens always increase", fencing, tokens},
		{"tokens increase over names and clients", fencing, tokensOverClients},
		{"tokens increase over readers, writers, permits and several names", fencing | shared | semaphores | atomically,
			tokensOverKinds},
		{"a waiter's token is higher than every token issued before its grant", fencing | fair, tokenOfWaiter},
		{"an owner's second grant has the token of its first", fencing, tokenOfReentry},
		{"holders are shown with their tokens", fencing, tokenIsShown},
		{"a token is positive as a signed number", fencing, tokenIsPositive},
	}
}

func tokens(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	last := api.Token(0)
	for range 20 {
		r := s.hold(name("tokens"))
		if r.Token <= last {
			t.Fatalf("token %d after %d", r.Token, last)
		}
		last = r.Token
		s.want(s.do(s.release(r.Grant)), api.StatusOK)
	}
	n := name("reentry")
	outer, inner := s.hold(n), s.hold(n)
	if inner.Token != outer.Token || inner.Grant == outer.Grant || outer.Count != 1 || inner.Count != 2 {
		t.Errorf("re-entry: %+v after %+v", inner, outer)
	}
}

// rising fails the test unless the grants' tokens increase.
func rising(t *testing.T, grants ...*lockapi.Grant) {
	t.Helper()
	for i, g := range grants[1:] {
		if before := grants[i]; g.Token <= before.Token {
			t.Errorf("%q has token %d, after %q with token %d", g.Name, g.Token, before.Name, before.Token)
		}
	}
}

func tokensOverClients(t *testing.T, b backend.Backend) {
	var grants []*lockapi.Grant
	for range 4 {
		u := newUser(t, b)
		grants = append(grants, u.take(u.Mutex(name("z"))), u.take(u.Mutex(name("a"))))
		u.release(grants[len(grants)-1])
		if err := u.Close(u.ctx); err != nil {
			t.Error(err)
		}
	}
	rising(t, grants...)
}

func tokensOverKinds(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	rw, pool := u.RWMutex(name("rw")), u.Semaphore(name("pool"), 3)
	one, two := u.take(reading{rw}), u.take(reading{rw})
	permit, permits := u.take(some{1, pool}), u.take(some{2, pool})
	u.release(one, two)
	write := u.take(rw)
	u.release(write)
	rising(t, one, two, permit, permits, write, u.take(u.All(lockapi.Exclusive(write.Name), lockapi.Exclusive(name("b")))),
		u.take(u.Mutex(name("c"))))
}

func tokenOfWaiter(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("waiter")
	held := u.take(u.Mutex(n))
	waiting := other.queue(other.Mutex(n), 1)
	meanwhile := u.take(u.Mutex(name("meanwhile")))
	u.release(held)
	next := other.granted(waiting)
	rising(t, held, meanwhile, next, u.take(u.Mutex(name("later"))))
}

func tokenOfReentry(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("reentry")).WithReentrantOwner("o")
	first := u.take(m)
	u.take(u.Mutex(name("between")))
	second := u.take(m)
	if first.Token != second.Token {
		t.Errorf("tokens %d and %d of one hold", first.Token, second.Token)
	}
	u.release(first, second)
	rising(t, second, u.take(m))
}

func tokenIsShown(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	n := name("shown")
	g := s.hold(n)
	if v := s.inspect(n); v.Holders[0].Token != g.Token {
		t.Errorf("%+v, want token %d", v, g.Token)
	}
}

func tokenIsPositive(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	if g := u.take(u.Mutex(name("positive"))); int64(g.Token) <= 0 {
		t.Errorf("token %d", g.Token)
	}
}
