package lockapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func TestDryRunPassesOnlyItsOwnHolds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		operator, _ := w.Agent()
		note := admin.Note{KeyHash: api.HashHoldKey("key"), Who: "anna"}
		_, err := operator.Write(w.Ctx, "", []api.Write{{Name: "manual", Kind: api.WritePut, Value: note.String()}}, 0)
		require.NoError(t, err)
		w.Acquire(c.Prefix("p/").WithReentrantOwner("me"))
		permit := c.All(lockapi.Permits("s", 1, 1)).WithReentrantOwner("me")
		w.Take(permit.Acquire)
		w.Take(c.RWMutex("read").WithReentrantOwner("me").RAcquire)
		for name, test := range map[string]struct {
			locks *lockapi.All
			free  bool
		}{
			"its own prefix":   {c.All(lockapi.Exclusive("p/a")).WithReentrantOwner("me"), true},
			"another's prefix": {c.All(lockapi.Exclusive("p/a")).WithReentrantOwner("you"), false},
			"the hold's key":   {c.All(lockapi.Exclusive("manual")).WithHoldKey("key"), true},
			"another key":      {c.All(lockapi.Exclusive("manual")).WithHoldKey("other"), false},
			"a shared guest":   {c.All(lockapi.Shared("manual")).WithHoldKey("key"), false},
			"another mode":     {c.All(lockapi.Exclusive("read")).WithReentrantOwner("me"), false},
			"another permit":   {permit, false},
		} {
			if got, err := test.locks.DryRun(w.Ctx); err != nil || got.Free != test.free {
				t.Errorf("%s: got %+v, %v; want free: %t", name, got, err, test.free)
			}
		}
	})
}
