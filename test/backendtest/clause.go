package backendtest

import (
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// A clause is one case of the contract. Each subject's file starts with a table of them. Some send
// individual commands (a session), and others use lockapi.Client (a user). The state machine's
// storybooks are clauses too.
type clause struct {
	says  string
	needs need
	holds func(t *testing.T, b backend.Backend)
}

// A need is a set of capabilities.
type need uint

const (
	fair need = 1 << iota
	fencing
	shared
	semaphores
	atomically
	expires
	keeps
	detects
	converts
	chooses
	stores
	streams
	recalls
	detaches
)

func (n need) capabilities() capability.Set {
	return capability.Set{
		Fair: n&fair != 0, Fencing: n&fencing != 0, Shared: n&shared != 0,
		Semaphores: n&semaphores != 0, Atomic: n&atomically != 0, Expiry: n&expires != 0, MinHold: n&keeps != 0,
		Deadlocks:   n&detects != 0,
		Conversions: n&converts != 0, Choice: n&chooses != 0, Values: n&stores != 0, Events: n&streams != 0,
		Recalls: n&recalls != 0, Detach: n&detaches != 0,
	}
}

// check tests the clause. A backend that lacks a required capability must instead reject the
// requests that rely on it.
func (c *clause) check(t *testing.T, b backend.Backend) {
	required := lockapi.Options{Label: "backendtest", Require: c.needs.capabilities()}
	if _, err := lockapi.New(b, required); errors.Is(err, lockapi.ErrUnsupported) {
		refuses(t, b, c.needs)
		return
	}
	c.holds(t, b)
}

// refuses expects ErrUnsupported from every kind of acquire that the backend does not support.
// Options.Require covers the other capabilities.
func refuses(t *testing.T, b backend.Backend, needs need) {
	has, n := b.Capabilities(), name("unsupported")
	u := newUser(t, b)
	for _, kind := range []struct {
		needed need
		here   bool
		wants  []lockapi.LockSpec
	}{
		{shared, has.Shared, []lockapi.LockSpec{lockapi.Shared(n)}},
		{semaphores, has.Semaphores, []lockapi.LockSpec{lockapi.Permits(n, 1, 2)}},
		{atomically, has.Atomic, []lockapi.LockSpec{lockapi.Exclusive(n), lockapi.Exclusive(n + "/b")}},
	} {
		if needs&kind.needed != 0 && !kind.here {
			u.refused(u.All(kind.wants...), lockapi.ErrUnsupported)
		}
	}
	if needs&keeps != 0 {
		u.refused(u.Mutex(n).WithMinHold(time.Second), lockapi.ErrUnsupported)
	}
	if needs&detects != 0 { // an external store supports neither
		u.refused(u.Mutex(n).WithMaxWaiters(1), lockapi.ErrUnsupported)
	}
	if needs&streams != 0 {
		for _, err := range u.Watch(u.ctx, "", 0) {
			if !errors.Is(err, lockapi.ErrUnsupported) {
				t.Errorf("watch: %v", err)
			}
		}
	}
	if needs&chooses != 0 {
		u.refused(u.All(lockapi.Exclusive(n)).WithNeed(1), lockapi.ErrUnsupported)
	}
	g := u.take(u.Mutex(n)) // the rejected acquires left nothing held
	if _, err := g.TryUpgrade(u.ctx); needs&converts != 0 && !errors.Is(err, lockapi.ErrUnsupported) {
		t.Errorf("upgrade: %v", err)
	}
	if _, err := g.Downgrade(u.ctx); needs&converts != 0 && (!errors.Is(err, lockapi.ErrUnsupported) || !g.Valid()) {
		t.Errorf("downgrade: %v", err)
	}
	if needs&detaches != 0 {
		u.refusesDetach(g)
	}
	if needs&stores != 0 && !has.Values {
		u.store(g, "v", lockapi.ErrUnsupported)
	}
}
