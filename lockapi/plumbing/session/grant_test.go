package session_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

func TestGrantKeepsItsEnclosingGrants(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		outer := w.Acquire(w.client.Mutex("outer"))
		g, err := w.mine.Acquire(kit.GrantContext(outer))
		require.NoError(t, err)
		wantNested := func(what string) {
			assert.NoError(t, w.client.StoreWithin(kit.GrantContext(g), "outer", "v"), "the context after "+what)
			assert.NoError(t, w.other.StoreWithin(lockapi.Within(w.Ctx, g.Chain()), "outer", "v"), "the chain after "+what)
		}
		wantNested("the acquire")
		g = w.Take(g.Downgrade)
		wantNested("a downgrade")
		g = w.Take(g.Upgrade)
		wantNested("an upgrade")
	})
}

func TestDeepNestingKeepsTheInnermostGrants(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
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
	inPairWorld(t, func(t *testing.T, w pairWorld) {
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
