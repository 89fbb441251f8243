package session_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

func TestGrantKeepsItsEnclosingGrants(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		outer := w.Acquire(w.client.Mutex("outer"))
		w.cycle(w.cached, 2)
		g, err := w.cached.Acquire(kit.GrantContext(outer))
		require.NoError(t, err)
		wantNested := func(what string) {
			assert.NoError(t, w.client.StoreWithin(kit.GrantContext(g), "outer", "v"), "the context after "+what)
			assert.NoError(t, w.other.StoreWithin(lockapi.Within(w.Ctx, g.Chain()), "outer", "v"), "the chain after "+what)
		}
		wantNested("a local acquire")
		g = w.Take(g.Downgrade)
		wantNested("a downgrade")
		g = w.Take(g.Upgrade)
		wantNested("an upgrade")
	})
}

func TestDeepNestingKeepsTheInnermostGrants(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		ctx := w.Ctx
		for i := range api.WithinMax + 2 {
			g, err := w.client.Mutex(fmt.Sprint(i)).Acquire(ctx)
			require.NoError(t, err)
			ctx = kit.GrantContext(g)
			require.NoError(t, w.client.StoreWithin(ctx, g.Name, "v"))
		}
	})
}

func TestConversionReplacesTheWholeGrant(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		reader := w.Take(w.client.All(lockapi.Shared("x"), lockapi.Shared("y")).WithReentrantOwner("me").Acquire)
		other := w.Take(w.other.RWMutex("y").RAcquire)
		began := w.Now()
		require.ErrorIs(t, errorOf(reader.TryUpgrade(w.Timeout(time.Second))), lockapi.ErrNotAcquired)
		require.Equal(t, began, w.Now(), "TryUpgrade has waited")
		upgraded := w.Taking(reader.Upgrade)
		w.Release(other)
		writer := <-upgraded
		require.False(t, reader.Valid(), "the grant was not replaced")
		require.Equal(t, "me", writer.Owner(), "the grant was not replaced")
		w.Release(reader)
		w.wantSent(api.OpRelease, 0)
		require.Equal(t, api.Exclusive, w.Show("y").Holders[0].Mode, "the second lock was not upgraded")
	})
}

func TestRefusedKeepEndsACachedHold(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		g := w.Acquire(w.cached)
		synctest.Wait()
		respondOnce(w.line, api.StatusNotHeld, nil)
		require.ErrorIs(t, g.Store(w.Ctx, "v"), lockapi.ErrLost)
		w.wantSent(api.OpStore, 0)
	})
}

func TestCacheRejectsWhatTheServiceWould(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.cycle(w.cached, 2)
		assert.ErrorIs(t, errorOf(w.cached.Acquire(w.Timeout(0))), context.DeadlineExceeded)
		assert.ErrorIs(t, errorOf(w.cached.WithMaxWaiters(-1).Acquire(w.Ctx)), lockapi.ErrInvalid)
		assert.ErrorIs(t, errorOf(w.plain.WithCache(9000*time.Hour).Acquire(w.Ctx)), lockapi.ErrInvalid)
	})
}

// A hold's length counts from its acquire, and the idle time from its release.
func TestCacheTimesRestart(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		m := w.client.Mutex("x").WithCache(4 * time.Second)
		for range 10 {
			g := w.Acquire(m)
			time.Sleep(1900 * time.Millisecond)
			w.Release(g)
			time.Sleep(3 * time.Second)
		}
		w.wantSent(api.OpAcquire, 1)
	})
}
