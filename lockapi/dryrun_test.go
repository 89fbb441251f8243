package lockapi_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// DryRun predicts what the acquire then encounters.
func TestDryRun(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{Label: "other"})
		dry := func(a *lockapi.All) lockapi.DryRunResult {
			t.Helper()
			p, err := a.DryRun(w.Ctx)
			require.NoError(t, err)
			g, err := a.TryAcquire(w.Ctx)
			if p.Free != (err == nil) || (p.Position > 0) == p.Free {
				t.Errorf("%+v, then %v", p, err)
			}
			if g != nil {
				w.Release(g)
			}
			return p
		}
		x, r := w.Acquire(other.Mutex("x")), w.Take(other.RWMutex("r").RAcquire)
		s := w.Take(other.All(lockapi.Permits("s", 2, 3)).Acquire)
		if p := dry(c.All(lockapi.Exclusive("free"), lockapi.Exclusive("x"))); p.Position != 1 || p.Lock.Name != "x" ||
			p.Lock.Holders[0].Label != "other" {
			t.Errorf("got %+v; want the first position at x, which other holds", p)
		}
		next := w.Begin(other.Mutex("x"))
		synctest.Wait()
		if p := dry(c.All(lockapi.Shared("x"))); p.Position != 2 {
			t.Errorf("got %+v; want the second position", p)
		}
		if p := dry(c.All(lockapi.Exclusive("r"), lockapi.Shared("x"), lockapi.Permits("s", 2, 3))); p.Position != 2 ||
			p.Lock.Name != "r" {
			t.Errorf("not the longest queue and the first lock: %+v", p)
		}
		dry(c.All(lockapi.Shared("r")))
		dry(c.All(lockapi.Exclusive("r")))
		dry(c.All(lockapi.Permits("s", 1, 3)))
		dry(c.All(lockapi.Permits("s", 2, 3)))
		if _, err := c.All(lockapi.Exclusive("s")).DryRun(w.Ctx); !errors.Is(err, lockapi.ErrConflict) {
			t.Errorf("got %v; want ErrConflict", err)
		}
		fixed, err := lockapi.New(&sessiontest.Limited{Backend: w.Machine}, lockapi.Options{})
		require.NoError(t, err)
		for limit, want := range map[int]error{3: nil, 4: lockapi.ErrConflict} {
			if _, err := fixed.All(lockapi.Permits("s", 1, limit)).DryRun(w.Ctx); !errors.Is(err, want) {
				t.Errorf("a limit of %d without resizing: %v", limit, err)
			}
		}
		dry(c.All(lockapi.Permits("s", 1, 2)))
		dry(c.All(lockapi.Permits("s", 1, 4)))
		dry(c.All(lockapi.Permits("s", 2, 4)))
		dry(c.All(lockapi.Exclusive("x"), lockapi.Exclusive("r"), lockapi.Exclusive("free")).WithNeed(1))
		dry(c.All(lockapi.Exclusive("x"), lockapi.Exclusive("r"), lockapi.Exclusive("free")).WithNeed(2))
		mine := w.Acquire(c.Mutex("mine").WithReentrantOwner("me"))
		dry(c.All(lockapi.Exclusive("mine")).WithReentrantOwner("me"))
		dry(c.All(lockapi.Exclusive("mine")).WithReentrantOwner("you"))
		dry(other.All(lockapi.Exclusive("mine")).WithReentrantOwner("me"))
		w.Release(mine)
		w.Release(x)
		w.Release(<-next)
		w.Release(r)
		w.Release(s)
	})
}

func TestDryRunPassesSkippedWaiter(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		held := w.Take(c.All(lockapi.Permits("s", 3, 6)).Acquire)
		old := w.Taking(c.All(lockapi.Permits("s", 1, 2)).Acquire)
		synctest.Wait()
		if p, err := c.All(lockapi.Permits("s", 1, 6)).DryRun(w.Ctx); err != nil || !p.Free {
			t.Errorf("got %+v, %v; want the permit to be free", p, err)
		}
		w.Release(held)
		w.Release(<-old)
	})
}

func TestDryRunPassesOnlyItsOwnHolds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		operator, _ := w.Agent()
		note := admin.Note{KeyHash: api.HashHoldKey("key"), Who: "anna"}
		_, err := operator.Write(w.Ctx, "", []api.Write{{Name: "manual", Kind: api.WritePut, Value: note.String()}}, 0)
		require.NoError(t, err)
		permit := c.All(lockapi.Permits("s", 1, 1)).WithReentrantOwner("me")
		w.Take(permit.Acquire)
		w.Take(c.RWMutex("read").WithReentrantOwner("me").RAcquire)
		for name, test := range map[string]struct {
			locks *lockapi.All
			free  bool
		}{
			"the hold's key": {c.All(lockapi.Exclusive("manual")).WithHoldKey("key"), true},
			"another key":    {c.All(lockapi.Exclusive("manual")).WithHoldKey("other"), false},
			"a shared guest": {c.All(lockapi.Shared("manual")).WithHoldKey("key"), false},
			"another mode":   {c.All(lockapi.Exclusive("read")).WithReentrantOwner("me"), false},
			"another permit": {permit, false},
		} {
			if got, err := test.locks.DryRun(w.Ctx); err != nil || got.Free != test.free {
				t.Errorf("%s: got %+v, %v; want free: %t", name, got, err, test.free)
			}
		}
	})
}

// A reader re-enters past a waiting writer, even if a read does not list it.
func TestDryRunOfAnUnlistedReader(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		others, _ := w.Client(lockapi.Options{})
		for range api.ListedMax {
			w.Take(others.RWMutex("r").RAcquire)
		}
		c, _ := w.Client(lockapi.Options{})
		read := c.All(lockapi.Shared("r"))
		w.Take(read.WithReentrantOwner("me").Acquire)
		others.Mutex("r").AcquireAsync(w.Ctx)
		synctest.Wait()
		for owner, free := range map[string]bool{"me": true, "another": false} {
			p, err := read.WithReentrantOwner(owner).DryRun(w.Ctx)
			require.NoError(t, err)
			require.Equal(t, free, p.Free, owner)
		}
	})
}
