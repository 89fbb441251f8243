package lockapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestDryRunReadsEveryPageBelowAPrefix(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		pages := 0
		c := w.clientOf(&canned{Backend: w.Machine, view: func(q backend.Query) backend.View {
			pages++
			require.Less(t, pages, 20, "the listing does not advance")
			q.Limit = 1
			v, err := w.Machine.Inspect(w.Ctx, q)
			require.NoError(t, err)
			return v
		}}, lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("p/a").WithCache(time.Hour)))
		w.Release(w.Acquire(c.Mutex("p/b").WithCache(time.Hour)))
		for _, held := range []string{"elsewhere", "p/c"} {
			w.Acquire(c.Mutex(held))
			got, err := c.All(lockapi.Prefix("p/")).DryRun(w.Ctx)
			require.NoError(t, err)
			assert.Equal(t, held == "elsewhere", got.Free)
		}
	})
}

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
