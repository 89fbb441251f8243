package session_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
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

// A nest is a context two levels inside a grant that a stall ends. Its client's own grants
// survive that.
type nest struct {
	*world
	ctx    context.Context
	outer  *lockapi.Grant
	client *lockapi.Client
}

// inNests runs f with a context that ends with the outer grant, and with one that does not.
func inNests(t *testing.T, f func(t *testing.T, n nest)) {
	for _, detached := range []bool{false, true} {
		inWorld(t, func(t *testing.T, w *world) {
			fragile, _ := w.Client(lockapi.Options{})
			n := nest{world: w, outer: w.Acquire(fragile.Mutex("outer").WithMaxHold(ttl / 2))}
			n.client, _ = w.Client(lockapi.Options{TTL: time.Hour})
			parent := kit.GrantContext(n.outer)
			middle, err := n.client.Mutex("middle").Acquire(parent)
			require.NoError(t, err)
			if detached {
				parent = context.WithoutCancel(parent)
			}
			parent, cancel := context.WithTimeout(parent, time.Hour)
			defer cancel()
			n.ctx, _ = middle.Context(parent)
			f(t, n)
			assert.NoError(t, middle.Err(), "a plain grant reports only its own loss")
		})
	}
}

func wantOuterLoss(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, lockapi.ErrLost)
	assert.NotErrorIs(t, err, context.Canceled)
	assert.NotErrorIs(t, err, lockapi.ErrNotAcquired)
}

//fault:acquire-ignores-outer-loss
func TestNothingStartsInsideALostLock(t *testing.T) {
	inNests(t, func(t *testing.T, n nest) {
		c := n.client
		early, reader := n.Acquire(c.Mutex("early")), n.Take(c.RWMutex("shared").RAcquire)
		n.Stall(ttl)
		wantOuterLoss(t, errorOf(c.Mutex("x").Acquire(n.ctx)))
		wantOuterLoss(t, errorOf(c.Mutex("x").TryAcquire(n.ctx)))
		wantOuterLoss(t, errorOf(reader.Upgrade(n.ctx)))
		wantOuterLoss(t, election.New(c, "x", "me").Run(n.ctx, nil))
		wantOuterLoss(t, early.Do(n.ctx, nil))
		n.WantIdle("early")
		n.WantIdle("x")

		detached := context.WithoutCancel(n.ctx)
		wantOuterLoss(t, c.Job("x", job.Spec{Schedule: "0 0 * * *", TZ: "UTC"}).Run(detached, nil))
		assert.NoError(t, errorOf(c.Mutex("cleanup").Acquire(lockapi.Within(detached, ""))))
		n.releaseLost(n.outer)
		assert.NoError(t, errorOf(c.Mutex("afterwards").Acquire(detached)))
	})
}

func TestOuterLossEndsAWait(t *testing.T) {
	inNests(t, func(t *testing.T, n nest) {
		m := n.client.RWMutex("x")
		reader, _ := n.Take(m.RAcquire), n.Take(m.RAcquire)
		waiting := m.AcquireAsync(n.ctx)
		time.AfterFunc(time.Second, func() {
			n.Stall(ttl)
			_ = n.outer.Release(n.Ctx)
		})
		wantOuterLoss(t, errorOf(reader.Upgrade(n.ctx)))
		wantOuterLoss(t, errorOf(waiting.Result()))
		n.WantNoWaiters("x")
		assert.Less(t, n.Now(), time.Minute)
	})
}

//fault:grant-delivered-after-outer-loss
func TestOuterLossOvertakesAGrant(t *testing.T) {
	inNests(t, func(t *testing.T, n nest) {
		busy := n.Acquire(n.client.Mutex("x"))
		time.AfterFunc(time.Millisecond, func() {
			n.Stall(ttl) // no timer has noticed it yet
			n.Release(busy)
		})
		wantOuterLoss(t, errorOf(n.client.Mutex("x").WithMinHold(time.Hour).Acquire(n.ctx)))
		n.WantIdle("x")
	})
}

//fault:inner-work-not-told
func TestInnerFunctionIsToldOfAnOuterLoss(t *testing.T) {
	inNests(t, func(t *testing.T, n nest) {
		g, err := n.client.Mutex("x").Acquire(n.ctx)
		require.NoError(t, err)
		work, stop := running(func(f function) error { return g.Do(n.Ctx, f) })
		defer stop()
		n.Stall(ttl)
		require.Error(t, work.Err())
		wantOuterLoss(t, context.Cause(work))
		assert.ErrorContains(t, g.Err(), `"outer"`)
		n.releaseLost(n.outer)
		assert.False(t, g.Valid())
		n.wantRetained(n.client, 4*time.Hour)
		wantOuterLoss(t, stop())
		assert.NoError(t, g.Release(n.Ctx))
	})
}

func TestLeaderReturnsAnOuterLoss(t *testing.T) {
	inNests(t, func(t *testing.T, n nest) {
		wantOuterLoss(t, election.New(n.client, "x", "me").Run(n.ctx, func(ctx context.Context, _ lockapi.Token) error {
			n.Stall(ttl)
			<-ctx.Done()
			return nil
		}))
	})
}

func TestOuterReleaseIsNoLoss(t *testing.T) {
	inNests(t, func(t *testing.T, n nest) {
		m, detached := n.client.Mutex("x"), context.WithoutCancel(n.ctx)
		_, stop := running(func(f function) error { return m.Do(detached, f) })
		waiting := m.AcquireAsync(detached)
		synctest.Wait()
		n.Release(n.outer)
		assert.NoError(t, stop())
		assert.NoError(t, errorOf(waiting.Result()))

		group, cancel := context.WithCancelCause(detached)
		cancel(lockapi.ErrLost) // of an unrelated lock
		assert.ErrorIs(t, errorOf(m.Acquire(group)), context.Canceled)
	})
}

func TestInheritedChain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		parent, _ := w.Client(lockapi.Options{})
		run := w.Take(parent.Mutex("x").Acquire)
		t.Setenv(session.WithinVariable, "malformed "+run.Chain())
		c, _ := w.Client(lockapi.Options{})
		for _, ctx := range []context.Context{w.Ctx, kit.GrantContext(w.Take(c.Mutex("inner").TryAcquire))} {
			_, err := c.Mutex("x").TryAcquire(ctx)
			assert.ErrorIs(t, err, lockapi.ErrDeadlock)
			assert.ErrorContains(t, err, session.WithinVariable)
			assert.NoError(t, c.StoreWithin(ctx, "x", "v"))
		}
		outside, err := c.Mutex("y").Acquire(lockapi.Within(w.Ctx, ""))
		require.NoError(t, err)
		assert.ErrorIs(t, errorOf(c.Mutex("x").TryAcquire(kit.GrantContext(outside))), lockapi.ErrNotAcquired)
		assert.NotContains(t, w.Acquire(locktest.New(t).Client().Mutex("z")).Chain(), run.Chain())
		w.Release(run)
		w.Acquire(c.Mutex("x"))
	})
}
