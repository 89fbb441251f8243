package backendtest

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func conversionClauses() []clause {
	return []clause{
		{"a writer becomes a reader, and no writer gets in between", converts, downgrade},
		{"a reader becomes a writer when the other readers have released", converts, upgrade},
		{"if two readers upgrade, one fails immediately", converts, twoUpgrades},
		{"a client that abandons an upgrade remains a reader", converts, upgradeGivenUp},
		{"a client that holds several times converts nothing", converts, convertedTwice},
		{"several names are converted together", converts, convertSeveral},
	}
}

func downgrade(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("downgrade")
	writes := u.take(u.RWMutex(n))
	writer := other.queue(other.RWMutex(n), 1)
	reads, err := writes.Downgrade(u.ctx)
	if err != nil || reads.Token != writes.Token || writes.Valid() || !reads.Valid() {
		t.Fatalf("got %+v, %v; want a valid read grant with the same token, instead of the write grant", reads, err)
	}
	if _, err := writes.Downgrade(u.ctx); !errors.Is(err, lockapi.ErrNotHeld) {
		t.Errorf("a second time: %v", err)
	}
	other.waits(writer, 1)
	u.release(writes, reads) // the first has ended, so releasing it does nothing
	other.granted(writer)
	pool := u.take(some{1, u.Semaphore(name("pool"), 2)})
	if _, err := pool.Downgrade(u.ctx); !errors.Is(err, lockapi.ErrInvalid) || !pool.Valid() {
		t.Errorf("permits: %v", err)
	}
}

func upgrade(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("upgrade")
	reads, one := u.take(reading{u.RWMutex(n)}), other.take(reading{other.RWMutex(n)})
	writer := other.queue(other.RWMutex(n), 1)
	if _, err := reads.TryUpgrade(u.ctx); !errors.Is(err, lockapi.ErrNotAcquired) || !reads.Valid() {
		t.Errorf("with another reader: %v", err)
	}
	var writes *lockapi.Grant
	done := make(chan error, 1)
	go func() {
		var err error
		writes, err = reads.Upgrade(u.ctx)
		done <- err
	}()
	other.waits(writer, 2) // behind the upgrade
	other.release(one)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if writes == nil || writes.Token <= one.Token || reads.Valid() {
		t.Fatalf("got %+v; want a higher token, and the end of the read grant", writes)
	}
	other.busy(reading{other.RWMutex(n)})
	u.release(reads, writes)
	other.granted(writer)
}

func twoUpgrades(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("two upgrades")
	mine, theirs := u.take(reading{u.RWMutex(n)}), other.take(reading{other.RWMutex(n)})
	results := make(chan error, 2)
	for _, g := range []*lockapi.Grant{mine, theirs} {
		go func() {
			writes, err := g.Upgrade(u.ctx)
			if err != nil {
				writes = g
			}
			results <- err
			_ = writes.Release(u.ctx)
		}()
	}
	first, second := <-results, <-results
	if !errors.Is(first, lockapi.ErrDeadlock) || second != nil {
		t.Errorf("%v, then %v", first, second)
	}
}

func upgradeGivenUp(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("given up")
	reads, one := u.take(reading{u.RWMutex(n)}), other.take(reading{other.RWMutex(n)})
	writer := other.queue(other.RWMutex(n), 1)
	ctx, cancel := context.WithCancel(u.ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := reads.Upgrade(ctx)
		done <- err
	}()
	other.waits(writer, 2) // behind the upgrade
	other.withdraw(writer)
	u.release(u.take(u.Mutex(name("later")))) // so that u has received the upgrade's response too
	cancel()
	if err := <-done; !errors.Is(err, lockapi.ErrNotAcquired) && !errors.Is(err, lockapi.ErrUnknown) {
		t.Errorf("got %v; want ErrNotAcquired or ErrUnknown", err)
	}
	if !reads.Valid() {
		t.Error("it no longer reads")
	}
	other.release(one)
	u.release(u.granted(reading{u.RWMutex(n)}.AcquireAsync(u.ctx)))
	writes, err := reads.Upgrade(u.ctx)
	if err != nil {
		t.Fatal(err)
	}
	u.release(writes)
	other.take(other.RWMutex(n))
}

func convertedTwice(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := reading{u.RWMutex(name("twice")).WithReentrantOwner("o")}
	one, two := u.take(m), u.take(m)
	if _, err := one.Upgrade(u.ctx); !errors.Is(err, lockapi.ErrConflict) || !one.Valid() {
		t.Errorf("got %v; want ErrConflict, and a valid grant", err)
	}
	u.release(two)
	if _, err := one.Upgrade(u.ctx); err != nil {
		t.Error(err)
	}
}

func convertSeveral(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	x, y := name("x"), name("y")
	reads := u.take(u.All(lockapi.Shared(x), lockapi.Shared(y)))
	writes, err := reads.Upgrade(u.ctx)
	if err != nil || writes.TokenOf(y) <= reads.TokenOf(y) {
		t.Fatalf("got %+v, %v; want a higher token", writes, err)
	}
	other.busy(reading{other.RWMutex(y)})
	again, err := writes.Downgrade(u.ctx)
	if err != nil || again.TokenOf(x) != writes.TokenOf(x) {
		t.Fatalf("got %+v, %v; want the same token", again, err)
	}
	other.take(reading{other.RWMutex(y)})
}
