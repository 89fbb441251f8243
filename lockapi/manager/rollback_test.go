package manager_test

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit"
)

// A pair is a manager with the locks a and b of two services, and c of the second.
type pair struct {
	*manager.Manager
	one, two      machine
	first, second manager.Service
	deaf          *deaf // the connection to the first service
}

func newPair(t *testing.T) *pair {
	p := &pair{Manager: manager.New(), one: newMachine(t), two: newMachine(t)}
	p.deaf = &deaf{Backend: p.one.Backend}
	p.first, p.second = p.one.serviceOver(p.deaf, "1"), p.two.service("2")
	register(t, p.Manager, "a", p.first, lockapi.Exclusive("a"))
	register(t, p.Manager, "b", p.second, lockapi.Exclusive("b"))
	register(t, p.Manager, "c", p.second, lockapi.Shared("c"))
	return p
}

// fail begins an acquire of all locks while b is held, calls meanwhile when a is held and b is
// waited for, and returns the error.
func (p *pair) fail(t *testing.T, meanwhile func(cancel func())) *manager.AcquireError {
	t.Helper()
	holder, err := p.second.Client.Mutex("b").Acquire(timed(t))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(timed(t))
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := p.AcquireAll(ctx, "c", "b", "a")
		done <- err
	}()
	kit.WaitFor(t, "it waits for b and holds a", func() bool {
		return len(p.two.show("b").Waiters) == 1 && len(p.one.show("a").Holders) == 1
	})
	meanwhile(cancel)
	failed := new(manager.AcquireError)
	if err := <-done; !errors.As(err, &failed) {
		t.Fatalf("got %v; want an AcquireError", err)
	}
	assert.NoError(t, holder.Release(timed(t)))
	return failed
}

// If ctx ends while a later service is waited for, nothing remains at any service.
func TestRollBackWhenContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in which no service takes longer than the manager waits
		p := newPair(t)
		err := p.fail(t, func(cancel func()) { cancel() })
		if !errors.Is(err, context.Canceled) || !errors.Is(err, lockapi.ErrNotAcquired) ||
			errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want context.Canceled and ErrNotAcquired, and not ErrUnknown", err)
		}
		if !reflect.DeepEqual(err.Names, []string{"c", "b"}) {
			t.Errorf("failed: %v", err.Names)
		}
		p.one.wantIdle()
		p.two.wantIdle()
		s := p.Stats()
		if a, b := s.Locks["a"], s.Locks["b"]; a.Acquisitions != 1 || a.Releases != 1 || b.Timeouts != 1 ||
			s.Total.Held+s.Total.Waiting != 0 {
			t.Errorf("got %+v; want a acquired and released, and a timeout of b", s)
		}
	})
}

// If a later service refuses, the locks of earlier ones are released.
func TestRollBackAfterARefusal(t *testing.T) {
	p := newPair(t)
	register(t, p.Manager, "permits", p.second, lockapi.Permits("b", 1, 2))
	holder := acquire(t, p.Manager, "b")
	_, err := p.AcquireAll(timed(t), "a", "permits")
	if conflict := new(lockapi.ConflictError); !errors.As(err, &conflict) {
		t.Errorf("got %v; want a ConflictError", err)
	}
	p.one.wantIdle()
	release(t, holder)
	p.two.wantIdle()
	if s := p.Stats(); s.Locks["permits"].Failures != 1 || s.Total.Timeouts != 0 {
		t.Errorf("got %+v; want one failure and no timeout", s)
	}
}

// If a lock is lost while the next service is waited for, the wait ends, and nothing is held.
func TestLostWhileAcquiring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // as above
		p := newPair(t)
		err := p.fail(t, func(func()) { p.one.endSession(p.first.Client) })
		if !errors.Is(err, lockapi.ErrLost) || errors.Is(err, lockapi.ErrUnknown) ||
			!reflect.DeepEqual(err.Names, []string{"a"}) {
			t.Errorf("%v: got %v; want ErrLost for a, and not ErrUnknown", err.Names, err)
		}
		p.one.wantIdle()
		p.two.wantIdle()
		if a := p.Stats().Locks["a"]; a.Lost != 1 || a.Releases != 0 {
			t.Errorf("got %+v; want one loss and no release", a)
		}
	})
}

// If a service does not confirm the release, the error says which locks may still be held.
func TestRollBackIsNotConfirmed(t *testing.T) {
	p := newPair(t)
	err := p.fail(t, func(cancel func()) {
		p.deaf.silent.Store(true)
		cancel()
	})
	if !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(err, context.Canceled) ||
		!reflect.DeepEqual(err.Unconfirmed, []string{"a"}) {
		t.Errorf("%v: got %v; want ErrUnknown and context.Canceled, with a unconfirmed", err.Unconfirmed, err)
	}
	p.two.wantIdle()
	p.deaf.silent.Store(false)
	kit.WaitFor(t, "the client has released it", func() bool { return len(p.one.show("a").Holders) == 0 })
}

// A slow backend calls a function between an acquire and its response.
type slow struct {
	backend.Backend
	between func()
}

func (s *slow) Do(_ context.Context, c api.Command) (api.Result, error) {
	r, err := s.Backend.Do(context.Background(), c)
	if c.Op == api.OpAcquire {
		s.between()
	}
	return r, err
}

// A lock that is lost just before the last service responds is not returned as held.
func TestLostBeforeLastResponse(t *testing.T) {
	one, two := newMachine(t), newMachine(t)
	first, m := one.service("1"), manager.New()
	second := two.serviceOver(&slow{two.Backend, func() {
		one.endSession(first.Client)
		kit.WaitFor(t, "the loss is counted", func() bool { return m.Stats().Total.Lost == 1 })
	}}, "2")
	register(t, m, "a", first, lockapi.Exclusive("a"))
	register(t, m, "b", second, lockapi.Exclusive("b"))
	if h, err := m.AcquireAll(timed(t), "a", "b"); !errors.Is(err, lockapi.ErrLost) {
		t.Errorf("got %v, %v; want ErrLost", h, err)
	}
	one.wantIdle()
	two.wantIdle()
}

// Locks of two services are held. If either is lost, the hold becomes invalid and its context is
// canceled.
func TestLossAtEitherService(t *testing.T) {
	for lost := range 2 {
		p := newPair(t)
		h := acquire(t, p.Manager, "a", "b")
		if lost == 0 {
			p.one.endSession(p.first.Client)
		} else {
			p.two.endSession(p.second.Client)
		}
		kit.WaitFor(t, "the hold is not valid", func() bool { return !h.Valid() })
		select {
		case <-h.Done():
		case <-timed(t).Done():
			t.Errorf("the loss at service %d does not end the context", lost+1)
		}
	}
}
