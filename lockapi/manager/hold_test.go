package manager_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit"
)

func TestTotalOfOneLockHasEveryCounter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service, m := newMachine(t).service(""), manager.New()
		specs := []lockapi.LockSpec{lockapi.Exclusive("x")}
		register(t, m, "a", service, specs...)
		specs[0].Name = "" // the manager has its own copy
		first := acquire(t, m, "a")
		_, err := m.TryAcquire(t.Context(), "a")
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		_, err = m.Acquire(kit.GrantContext(first), "a")
		require.ErrorIs(t, err, lockapi.ErrDeadlock)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = m.Acquire(ended, "a")
		require.ErrorIs(t, err, context.Canceled)
		time.Sleep(time.Second)
		time.AfterFunc(2*time.Second, func() { release(t, first) })
		second := acquire(t, m, "a")
		time.Sleep(4 * time.Second)
		release(t, second)
		acquire(t, m, "a")
		go func() { _, _ = m.Acquire(t.Context(), "a") }()
		synctest.Wait()

		want := manager.LockStats{
			Held: 1, Waiting: 1, Acquisitions: 3, Contentions: 1, Timeouts: 2, Failures: 1, Releases: 2,
		}
		for _, waited := range []time.Duration{0, 2 * time.Second, 0} {
			want.WaitTime.Observe(waited)
		}
		want.HoldTime.Observe(3 * time.Second)
		want.HoldTime.Observe(4 * time.Second)
		if got := m.Stats(); got.Total != want || got.Locks["a"] != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestHoldsAcrossServicesAreComparedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, two := newMachine(t), newMachine(t)
		first, m := one.service("1"), manager.New()
		reads := 0
		register(t, m, "a", first, lockapi.Exclusive("a"))
		register(t, m, "b", two.serviceOver(&looked{two, func() { reads++ }}, "2"), lockapi.Exclusive("b"))
		release(t, acquire(t, m, "a", "b"))
		release(t, acquire(t, m, "a", "b"))
		require.Equal(t, 1, reads, "the services were not compared exactly once")
	})
}

func TestHoldContextHasTheCauseOfALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		h := acquire(t, p.Manager, "a", "b")
		ctx := kit.GrantContext(h)
		require.NoError(t, h.Err())
		p.two.endSession(p.second.Client)
		synctest.Wait()
		require.ErrorIs(t, context.Cause(ctx), lockapi.ErrLost)
		require.ErrorIs(t, h.Err(), lockapi.ErrLost)
		require.ErrorIs(t, h.Release(t.Context()), lockapi.ErrLost)
		p.one.wantIdle()
	})
}

func TestAcquireErrorNamesUnconfirmedReleases(t *testing.T) {
	err := &manager.AcquireError{Names: []string{"b"}, Err: errors.New("busy"), Unconfirmed: []string{"a"}}
	const want = `manager: acquire "b": busy; the release of "a" is not confirmed`
	require.True(t, strings.HasPrefix(err.Error(), want), err.Error())
}
