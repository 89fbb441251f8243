package backendtest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

func valueClauses() []clause {
	return []clause{
		{"a value outlives the hold, until the next one", stores, valueOutlives},
		{"only the exclusive holder can store a value", stores | shared | semaphores, valueOfHolder},
		{"a client that works within a grant can store the value, as another client", stores | atomically, valueWithin},
		{"values are stored in the order of the calls, and have at most 4096 bytes", stores, valuesInOrder},
	}
}

// load expects a lock to have this value, stored by this hold.
func (u *user) load(name, value string, token lockapi.Token) {
	u.t.Helper()
	v, err := u.Load(u.ctx, name)
	if err != nil || v.Value != value || v.Token != token || v.Age < 0 {
		u.t.Fatalf("%.20q of %d, %d old, %v; want %.20q of %d", v.Value, v.Token, v.Age, err, value, token)
	}
}

// store expects this error, or none.
func (u *user) store(g *lockapi.Grant, value string, want error) {
	u.t.Helper()
	if err := g.Store(u.ctx, value); !errors.Is(err, want) {
		u.t.Fatalf("store %.20q: %v; want: %v", value, err, want)
	}
}

func valueOutlives(t *testing.T, b backend.Backend) {
	one, two := newUser(t, b), newUser(t, b)
	n := name("value")
	one.load(n, "", 0)
	first := one.take(one.Mutex(n))
	one.store(first, "1", nil)
	two.load(n, "1", first.Token)
	one.release(first)
	two.load(n, "1", first.Token)
	second := two.take(two.Mutex(n))
	two.store(second, "2", nil)
	one.store(first, "late", lockapi.ErrNotHeld)
	one.load(n, "2", second.Token)
	two.store(second, "", nil)
	one.load(n, "", 0)
}

func valueOfHolder(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n, m := name("shared"), name("permits")
	u.store(u.take(reading{u.RWMutex(n)}), "v", lockapi.ErrConflict)
	u.store(u.take(some{1, u.Semaphore(m, 2)}), "v", lockapi.ErrConflict)
	g := u.take(u.Mutex(name("held")))
	edited := backend.ParseChain(u.take(u.Mutex(name("given"))).Chain())
	edited[0].Grant = backend.ParseChain(g.Chain())[0].Grant
	for _, refused := range []error{
		other.StoreWithin(lockapi.Within(other.ctx, backend.FormatChain(edited)), g.Name, "with another grant's proof"),
		other.StoreWithin(other.ctx, g.Name, "v"), // not nested in the grant
		other.StoreWithin(
			lockapi.Within(other.ctx, fmt.Sprintf("%d:%d:0", u.Session(), backend.ParseChain(g.Chain())[0].Grant)),
			g.Name, "forged"),
		u.StoreWithin(kit.GrantContext(g), n, "v"), // another lock
	} {
		if !errors.Is(refused, lockapi.ErrNotHeld) {
			t.Errorf("got %v; want ErrNotHeld", refused)
		}
	}
	for _, free := range []string{n, m, g.Name} {
		u.load(free, "", 0)
	}
}

func valueWithin(t *testing.T, b backend.Backend) {
	u, child := newUser(t, b), newUser(t, b)
	n, m := name("a"), name("b")
	g := u.take(u.All(lockapi.Exclusive(n), lockapi.Exclusive(m)))
	within := lockapi.Within(child.ctx, g.Chain())
	own := kit.GrantContext(g)
	if err := errors.Join(child.StoreWithin(within, m, "of the child"), u.StoreWithin(own, n, "own")); err != nil {
		t.Fatal(err)
	}
	u.load(m, "of the child", g.TokenOf(m))
	u.load(n, "own", g.Token)
	u.release(g)
	if err := child.StoreWithin(within, m, "late"); !errors.Is(err, lockapi.ErrNotHeld) {
		t.Errorf("after the release: %v", err)
	}
	u.load(m, "of the child", g.TokenOf(m))
}

func valuesInOrder(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	n := name("order")
	g := u.take(u.Mutex(n))
	u.store(g, strings.Repeat("\xff", api.StoredSizeMax+1), lockapi.ErrInvalid)
	u.store(g, strings.Repeat("\xff", api.StoredSizeMax), nil)
	u.load(n, strings.Repeat("\xff", api.StoredSizeMax), g.Token)
	for i := range 20 {
		u.store(g, fmt.Sprint(i), nil)
		u.load(n, fmt.Sprint(i), g.Token)
	}
	var side sync.WaitGroup
	for i := range 20 {
		side.Go(func() {
			if err := g.Store(u.ctx, fmt.Sprint(i)); err != nil {
				t.Error(err)
			}
		})
	}
	side.Wait()
	u.store(g, "last", nil)
	u.load(n, "last", g.Token)
}
