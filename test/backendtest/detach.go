package backendtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func detachClauses() []clause {
	return []clause{
		{"a detached lock outlives its client, has one worker at a time, and is freed by success", detaches, handedOn},
		{"each detach replaces the ticket", detaches, detachedAgain},
	}
}

func (u *user) detach(g *lockapi.Grant) (ticket string) {
	u.t.Helper()
	ticket, err := g.Detach(u.ctx, time.Hour)
	if err != nil {
		u.t.Fatalf("detach: %v", err)
	}
	return ticket
}

// resume expects this error, or none.
func (u *user) resume(ticket string, want error) *lockapi.Grant {
	u.t.Helper()
	g, err := u.Resume(u.ctx, ticket)
	if !errors.Is(err, want) {
		u.t.Fatalf("resume: %v; want: %v", err, want)
	}
	return g
}

// refusesDetach expects a backend without the capability to leave the grant alone.
func (u *user) refusesDetach(g *lockapi.Grant) {
	u.t.Helper()
	if _, err := g.Detach(u.ctx, time.Hour); !errors.Is(err, lockapi.ErrUnsupported) || !g.Valid() {
		u.t.Errorf("detach: %v", err)
	}
	u.resume("lockd1.eA.000102030405060708090a0b0c0d0e0f", lockapi.ErrUnsupported)
	if err := u.Discard(u.ctx, "lockd1.eA.000102030405060708090a0b0c0d0e0f"); !errors.Is(err, lockapi.ErrUnsupported) {
		u.t.Errorf("discard: %v", err)
	}
}

func handedOn(t *testing.T, b backend.Backend) {
	request, worker, other := newUser(t, b), newUser(t, b), newUser(t, b)
	n := name("detached")
	first := request.take(request.Mutex(n))
	waiter := other.queue(other.Mutex(n), 1)
	ticket := request.detach(first)
	if err := request.Close(request.ctx); err != nil {
		t.Fatal(err)
	}
	last := first.Token
	for _, result := range []error{errors.New("failed"), nil} {
		other.waits(waiter, 1)
		g := worker.resume(ticket, nil)
		if g.Name != n || g.Token <= last {
			t.Fatalf("resumed %q with token %d after %d", g.Name, g.Token, last)
		}
		last = g.Token
		worker.resume(ticket, lockapi.ErrNotAcquired)
		other.resume(ticket, lockapi.ErrNotAcquired)
		if err := g.Do(worker.ctx, func(context.Context, lockapi.Token) error { return result }); !errors.Is(err, result) {
			t.Fatalf("got %v; want: %v", err, result)
		}
	}
	other.granted(waiter)
	worker.resume(ticket, lockapi.ErrHoldEnded)
}

func detachedAgain(t *testing.T, b backend.Backend) {
	u := newUser(t, b)
	m := u.Mutex(name("stages"))
	first := u.detach(u.take(m))
	second := u.detach(u.resume(first, nil))
	u.busy(m)
	u.resume(first, lockapi.ErrHoldEnded)
	u.release(u.resume(second, nil))
	u.take(m)
}
