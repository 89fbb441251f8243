package backendtest

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func pendingClauses() []clause {
	return []clause{
		{"a free lock is granted in the background", 0, pendingGranted},
		{"clients know their position in the queue", fair, pendingPlaces},
		{"a canceled acquire lets the next in", fair, pendingCancelled},
		{"an acquire that is canceled after its grant releases it", 0, pendingCancelledLate},
		{"a grant that was taken is not canceled", 0, pendingTaken},
		{"an acquire leaves the queue when its context ends", fair, pendingContext},
		{"one client waits for several locks concurrently", 0, pendingSeveral},
	}
}

func pendingGranted(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("pending"))
	g := u.granted(m.AcquireAsync(u.ctx))
	u.busy(m)
	u.release(g)
	u.take(m)
}

func pendingPlaces(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("place"))
	held := u.take(m)
	first := u.queue(m, 1)
	second := u.queue(m, 2)
	third := u.queue(m, 3)
	u.release(held)
	u.waits(first, 0)
	u.waits(second, 1)
	u.waits(third, 2)
	u.withdraw(second)
	u.waits(second, 0)
	u.waits(third, 1)
}

func pendingCancelled(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("cancel")
	held := u.take(u.Mutex(n))
	first, second := u.queue(u.Mutex(n), 1), other.queue(other.Mutex(n), 2)
	u.withdraw(first)
	u.release(held)
	other.granted(second)
}

func pendingCancelledLate(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("late")
	p := u.Mutex(n).AcquireAsync(u.ctx)
	<-p.Done()
	other.busy(other.Mutex(n))
	u.withdraw(p)
	other.take(other.Mutex(n))
}

func pendingTaken(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("taken")
	p := u.Mutex(n).AcquireAsync(u.ctx)
	g := u.granted(p)
	p.Cancel()
	other.busy(other.Mutex(n))
	if !g.Valid() {
		t.Error("the grant has ended")
	}
}

func pendingContext(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("context")
	u.take(u.Mutex(n))
	ctx, cancel := context.WithCancel(u.ctx)
	first := other.Mutex(n).AcquireAsync(ctx)
	other.waits(first, 1)
	second := u.queue(u.Mutex(n), 2)
	cancel()
	if _, err := first.Result(); !errors.Is(err, context.Canceled) || !errors.Is(err, lockapi.ErrNotAcquired) {
		t.Errorf("the first acquire: %v", err)
	}
	u.waits(second, 1)
}

func pendingSeveral(t *testing.T, b backend.Backend) {
	holder, u := newUser(t, b), newUser(t, b)
	var held []*lockapi.Grant
	var waiting []*lockapi.Pending
	for range 5 {
		g := holder.take(holder.Mutex(name("several")))
		held, waiting = append(held, g), append(waiting, u.queue(u.Mutex(g.Name), 1))
	}
	for _, i := range []int{3, 0, 4, 2, 1} {
		holder.release(held[i])
		if g := u.granted(waiting[i]); g.Name != held[i].Name {
			t.Errorf("got %q, want %q", g.Name, held[i].Name)
		}
	}
}
