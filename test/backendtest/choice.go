package backendtest

import (
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func choiceClauses() []clause {
	return []clause{
		{"one of several names is enough", chooses, anyOf},
		{"two of several names are held together", chooses, twoOf},
		{"more names than there are, or none, are refused", chooses, badChoice},
	}
}

func anyOf(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	x, y := name("x"), name("y")
	one := func(u *user) lock { return u.All(lockapi.Exclusive(x), lockapi.Exclusive(y)).WithNeed(1) }
	first, second := u.take(one(u)), other.take(one(other))
	if first.Name != x || second.Name != y || len(second.Held()) != 1 || second.TokenOf(y) != second.Token {
		t.Errorf("got %+v, %+v; want the first name and then the second, one each", first, second)
	}
	other.busy(one(other))
	waits, behind := u.queue(one(u), 1), other.queue(other.Mutex(x), 2)
	other.release(second)
	if g := u.granted(waits); g.Name != y {
		t.Errorf("got %+v; want the second name", g)
	}
	other.waits(behind, 1)
	u.release(first)
	other.granted(behind)
}

func twoOf(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	x := name("x")
	y := name("y")
	z := name("z")
	held := other.take(other.Mutex(y))
	two := u.All(lockapi.Exclusive(x), lockapi.Shared(y), lockapi.Shared(z)).WithNeed(2)
	g := u.take(two)
	if all := g.Held(); len(all) != 2 || all[0].Name != x || all[1].Name != z || g.TokenOf(z) <= g.Token ||
		g.TokenOf(y) != 0 {
		t.Errorf("got %+v; want the first and third names, with increasing tokens", all)
	}
	waits := u.queue(two, 1)
	other.release(held)
	if g := u.granted(waits); g.Name != y || g.TokenOf(z) == 0 {
		t.Errorf("got %+v; want the second and third names", g.Held())
	}
}

func badChoice(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	x, y := lockapi.Exclusive(name("x")), lockapi.Exclusive(name("y"))
	for _, n := range []int{-1, 0, 3} {
		u.refused(u.All(x, y).WithNeed(n), lockapi.ErrInvalid)
	}
	if _, err := u.All(x, x).WithNeed(1).Acquire(u.ctx); !errors.Is(err, lockapi.ErrInvalid) {
		t.Errorf("the same name twice: %v", err)
	}
}
