package manager_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// Locks of all kinds, of one service and of several, are held together.
func TestAcquireAll(t *testing.T) {
	east, west := newMachine(t), newMachine(t)
	m := manager.New()
	service := east.service("east")
	register(t, m, "writer", service, lockapi.Exclusive("w"))
	register(t, m, "reader", service, lockapi.Shared("r"))
	register(t, m, "both", west.service("west"), lockapi.Permits("p", 2, 3), lockapi.Exclusive("e"))

	h := acquire(t, m, "reader", "writer")
	if !h.Atomic() || !h.Valid() || h.Grant("reader").Done() != h.Grant("writer").Done() {
		t.Errorf("got %+v; want one valid grant for both locks", h)
	}
	release(t, h)
	h = acquire(t, m, "both", "reader", "writer")
	if h.Atomic() || !h.Valid() || h.Grant("reader").Done() == h.Grant("both").Done() || kit.GrantContext(h).Err() != nil {
		t.Errorf("got %+v; want a valid hold of several grants", h)
	}
	for _, c := range []struct {
		at         machine
		name, lock string
		mode       api.Mode
	}{
		{east, "writer", "w", api.Exclusive}, {east, "reader", "r", api.Shared}, {west, "both", "p", api.Counted},
	} {
		holders := c.at.show(c.lock).Holders
		if len(holders) != 1 || holders[0].Mode != c.mode || holders[0].Token != api.Token(h.Token(c.name)) {
			t.Errorf("%s: %+v, and the token is %d", c.name, holders, h.Token(c.name))
		}
	}
	if len(west.show("e").Holders) != 1 || h.Grant("other") != nil || h.Token("other") != 0 {
		t.Errorf("got %+v; want e held, and nothing for another name", h)
	}
	ctx := kit.GrantContext(h)
	release(t, h)
	<-ctx.Done()
	if h.Valid() || !errors.Is(context.Cause(ctx), context.Canceled) {
		t.Errorf("after the release: valid %v, %v", h.Valid(), context.Cause(ctx))
	}
	release(t, h) // again
	east.wantIdle()
	west.wantIdle()
}

// If one lock is taken, the other is released, and no waiter remains.
func TestTryAcquireAll(t *testing.T) {
	p := newPair(t)
	holder, err := p.second.Client.Mutex("b").Acquire(timed(t))
	require.NoError(t, err)
	_, err = p.TryAcquireAll(timed(t), "a", "b")
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired)
	p.one.wantIdle()
	assert.NoError(t, holder.Release(timed(t)))
	h, err := p.TryAcquireAll(timed(t), "a", "b")
	require.NoError(t, err)
	release(t, h)
	p.two.wantIdle()
}

// Services are acquired in name order, regardless of the order of registration and arguments, so
// two managers cannot deadlock.
func TestGlobalOrder(t *testing.T) {
	one, two := newMachine(t), newMachine(t)
	first, second := one.service("1"), two.service("2")
	holder, err := second.Client.Mutex("b").Acquire(timed(t))
	require.NoError(t, err)
	done := make(chan error, 2)
	for _, reversed := range []bool{false, true} {
		m := manager.New()
		locks := []func(){
			func() { register(t, m, "a", first, lockapi.Shared("a")) },
			func() { register(t, m, "b", second, lockapi.Exclusive("b")) },
		}
		names := []string{"a", "b"}
		if reversed {
			slices.Reverse(locks)
			slices.Reverse(names)
		}
		for _, register := range locks {
			register()
		}
		go func() {
			h, err := m.AcquireAll(timed(t), names...)
			if err == nil {
				err = h.Release(timed(t))
			}
			done <- err
		}()
	}
	kit.WaitFor(t, "both hold the lock of the first service and wait at the second", func() bool {
		return len(one.show("a").Holders) == 2 && len(two.show("b").Waiters) == 2
	})
	assert.NoError(t, holder.Release(timed(t)))
	for range 2 {
		assert.NoError(t, <-done)
	}
}

// One service that is registered twice could deadlock: immediately on the same lock, and on
// different locks if another client acquires both together.
func TestSameServiceTwice(t *testing.T) {
	machine := newMachine(t)
	for _, lock := range []string{"x", "y"} {
		m := manager.New()
		register(t, m, "a", machine.service("1"), lockapi.Exclusive("x"))
		register(t, m, "b", machine.service("2"), lockapi.Exclusive(lock))
		for range 2 {
			_, err := m.AcquireAll(timed(t), "a", "b")
			if !errors.Is(err, manager.ErrSameService) || !errors.Is(err, lockapi.ErrInvalid) {
				t.Fatalf("%s: got %v; want ErrSameService and ErrInvalid", lock, err)
			}
			machine.wantIdle()
		}
	}
}

// An operator force-releases the lock while the manager checks whether two services are the same,
// so the second does not show it. That does not prove them distinct, and the next acquire finds
// out.
func TestSameServiceIsFoundAfterALoss(t *testing.T) {
	machine, m := newMachine(t), manager.New()
	operator, err := agent.New(machine, agent.Options{})
	require.NoError(t, err)
	defer operator.Close(context.Background())
	var once sync.Once
	register(t, m, "a", machine.service("1"), lockapi.Exclusive("x"))
	register(t, m, "b", machine.serviceOver(&looked{machine, func() {
		once.Do(func() {
			if _, err := operator.Force(timed(t), "x", 0, 0, 0); err != nil {
				t.Error(err)
			}
		})
	}}, "2"), lockapi.Exclusive("y"))
	if h, err := m.AcquireAll(timed(t), "a", "b"); err == nil {
		_ = h.Release(timed(t)) // the holder did not know yet that it had lost the first
	}
	_, err = m.AcquireAll(timed(t), "a", "b")
	assert.ErrorIs(t, err, manager.ErrSameService, "two names of one service are acquired separately")
}

// A truncated list of holders does not prove that two services are distinct.
func TestSameServiceIsFoundAfterACrowd(t *testing.T) {
	machine, m := newMachine(t), manager.New()
	register(t, m, "a", machine.service("1"), lockapi.Exclusive("x"))
	register(t, m, "b", machine.serviceOver(&truncatesOnce{Backend: machine}, "2"), lockapi.Exclusive("y"))
	h, err := m.AcquireAll(timed(t), "a", "b")
	require.NoError(t, err)
	require.NoError(t, h.Release(timed(t)))
	_, err = m.AcquireAll(timed(t), "a", "b")
	assert.ErrorIs(t, err, manager.ErrSameService)
}

// A truncatesOnce is a backend whose first read of a lock lists none of its holders.
type truncatesOnce struct {
	backend.Backend
	once sync.Once
}

func (b *truncatesOnce) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	v, err := b.Backend.Inspect(ctx, q)
	b.once.Do(func() { v.Locks[0].Holders = nil })
	return v, err
}

// A looked is a backend that calls a function before each Inspect.
type looked struct {
	backend.Backend
	before func()
}

func (l *looked) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	l.before()
	return l.Backend.Inspect(context.Background(), q) // even if the manager has noticed the loss
}

//fault:manager-passes-first-token
func TestGrantHasTheTokenOfItsName(t *testing.T) {
	m, service := manager.New(), newMachine(t).service("east")
	register(t, m, "schema", service, lockapi.Shared("s"))
	register(t, m, "books", service, lockapi.Shared("b"))
	h := acquire(t, m, "schema", "books")
	g := h.Grant("books")
	require.NotEqual(t, h.Token("schema"), h.Token("books"))
	require.Equal(t, "b", g.Name)
	require.Equal(t, h.Token("books"), g.Token)

	g, err := g.Upgrade(t.Context())
	require.NoError(t, err)
	require.NoError(t, g.Do(t.Context(), func(_ context.Context, token lockapi.Token) error {
		require.Equal(t, g.TokenOf("b"), token)
		return nil
	}))
}
