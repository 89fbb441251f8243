package session_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
)

// A restarted process reclaims only exactly what it held. After a near miss, it would consider a
// lock held that it never acquired.
func TestReclaimNearMisses(t *testing.T) {
	type specs = []lockapi.LockSpec
	x, y := lockapi.Exclusive("x"), lockapi.Exclusive("y")
	for name, c := range map[string]struct {
		held, asked     specs
		heldBy, askedBy string
		prefix          string
		reclaims        bool
	}{
		"the same":         {held: specs{x}, asked: specs{x}, reclaims: true},
		"another order":    {held: specs{x, y}, asked: specs{y, x}, reclaims: true},
		"a superset":       {held: specs{x}, asked: specs{x, y}},
		"a subset":         {held: specs{x, y}, asked: specs{x}},
		"one other name":   {held: specs{x, y}, asked: specs{x, lockapi.Exclusive("z")}},
		"a stronger mode":  {held: specs{lockapi.Shared("x")}, asked: specs{x}},
		"a weaker mode":    {held: specs{x}, asked: specs{lockapi.Shared("x")}},
		"more permits":     {held: specs{lockapi.Permits("x", 1, 2)}, asked: specs{lockapi.Permits("x", 2, 2)}},
		"a shorter owner":  {held: specs{x}, asked: specs{x}, heldBy: "host-71", askedBy: "host-7"},
		"a longer owner":   {held: specs{x}, asked: specs{x}, heldBy: "host-7", askedBy: "host-71"},
		"no owner":         {held: specs{x}, asked: specs{x}, heldBy: "host-7"},
		"a new owner":      {held: specs{x}, asked: specs{x}, askedBy: "host-7"},
		"an owner prefix":  {held: specs{x}, asked: specs{x}, heldBy: "m1", askedBy: "m2", prefix: "m", reclaims: true},
		"an inner segment": {held: specs{x}, asked: specs{x}, heldBy: "am1", askedBy: "m2", prefix: "m"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				ctx := session.Reclaiming(w.Ctx, c.prefix)
				client, _ := w.restart(func(old *lockapi.Client) {
					_, err := old.All(c.held...).WithOwner(c.heldBy).Acquire(ctx)
					require.NoError(t, err)
				})
				_, err := client.All(c.asked...).WithOwner(c.askedBy).TryAcquire(ctx)
				if c.reclaims {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, lockapi.ErrNotAcquired)
				}
			})
		})
	}
}

// A resumed grant that has expired since is acquired again.
func TestReclaimSkipsExpiredGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		ctx := session.Reclaiming(w.Ctx, "")
		client, found := w.restart(func(old *lockapi.Client) {
			_, err := old.Mutex("x").WithMaxHold(time.Minute).Acquire(ctx)
			require.NoError(t, err)
		})
		time.Sleep(time.Minute)
		grant, err := client.Mutex("x").Acquire(ctx)
		require.NoError(t, err)
		require.True(t, grant.Valid() && grant.Token > found.Grants[0].Token, "the expired grant was reclaimed")
	})
}

// The earlier process's deadline does not end the wait of the call that has reclaimed it, and a try
// does not take over a wait.
func TestReclaimedWaitOutlastsItsFirstDeadline(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		blocking := w.Acquire(other.Mutex("x"))
		client, _ := w.restart(func(old *lockapi.Client) {
			go func() { _, _ = old.Mutex("x").Acquire(session.Reclaiming(w.Timeout(5*time.Second), "")) }()
			synctest.Wait()
		})
		began := time.Now()
		_, err := client.Mutex("x").TryAcquire(session.Reclaiming(w.Ctx, ""))
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		require.True(t, time.Since(began) == 0, "the try has waited")
		taken := w.Taking(func(ctx context.Context) (*lockapi.Grant, error) {
			return client.Mutex("x").Acquire(session.Reclaiming(ctx, ""))
		})
		time.Sleep(time.Minute)
		w.Release(blocking)
		w.Release(<-taken)
	})
}
