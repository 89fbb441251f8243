package session_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// The chain can pass through a lock of another service that has no deadlock detection.
func TestDeadlockThroughAnotherService(t *testing.T) {
	client := func(has capability.Set) *lockapi.Client {
		b := mem.New()
		t.Cleanup(func() { _ = b.Close() })
		c, err := lockapi.New(&sessiontest.Limited{Backend: b, Has: has}, lockapi.Options{})
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close(t.Context()) })
		return c
	}
	here, there := client(capability.Set{Deadlocks: true}), client(capability.Set{})
	outer, err := here.Mutex("a").Acquire(t.Context())
	require.NoError(t, err)
	between, err := there.Mutex("b").Acquire(kit.GrantContext(outer))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(kit.GrantContext(between), time.Second)
	defer cancel()
	if _, err := here.Mutex("a").Acquire(ctx); !errors.Is(err, lockapi.ErrDeadlock) {
		t.Errorf("got %v, want ErrDeadlock", err)
	}
}

// Only an acquire that waits, and whose owner might hold other locks, pays for deadlock detection.
func TestDeadlockDetectionIsRequested(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		waits, other := w.Client(lockapi.Options{WaitInDeadlocks: true})
		g := w.Acquire(c.Mutex("plain"))
		w.Acquire(c.Mutex("owner").WithReentrantOwner("me"))
		w.Take(c.Mutex("try").WithReentrantOwner("me").TryAcquire)
		_, _ = c.Mutex("nested").Acquire(kit.GrantContext(g))
		w.Acquire(waits.Mutex("disabled").WithReentrantOwner("me"))
		var got []string
		for _, s := range append(l.Sent(api.OpAcquire), other.Sent(api.OpAcquire)...) {
			if s.Detect {
				got = append(got, s.Specs[0].Name)
			}
		}
		if !slices.Equal(got, []string{"owner", "nested"}) {
			t.Errorf("requested for %q", got)
		}
	})
}

// A try learns that the holder is a grant in which it is nested. Another client's stays busy.
func TestNestedTry(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		parent, _ := w.Client(lockapi.Options{})
		child, _ := w.Client(lockapi.Options{})
		background, _ := w.Client(lockapi.Options{WaitInDeadlocks: true})
		within := lockapi.Within(w.Ctx, w.Acquire(parent.Mutex("x")).Chain())
		w.Acquire(parent.Mutex("y"))
		_, err := child.Mutex("x").TryAcquire(within)
		assert.ErrorIs(t, err, lockapi.ErrDeadlock, "the enclosing lock")
		_, err = child.Mutex("y").TryAcquire(within)
		assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "another lock")
		_, err = background.Mutex("x").TryAcquire(within)
		assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "without detection")
	})
}
