package lockapi_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/lockapi"
)

// DryRun says what the acquire then meets.
func TestDryRun(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.client(lockapi.Options{})
		other, _ := w.client(lockapi.Options{Label: "other"})
		dry := func(a *lockapi.All) lockapi.DryRunResult {
			t.Helper()
			p, err := a.DryRun(w.ctx)
			if err != nil {
				t.Fatal(err)
			}
			g, err := a.TryAcquire(w.ctx)
			if p.Free != (err == nil) || (p.Position > 0) == p.Free {
				t.Errorf("%+v, then %v", p, err)
			}
			if g != nil {
				w.release(g)
			}
			return p
		}
		x, r := w.acquire(other.Mutex("x")), w.take(other.RWMutex("r").RAcquire)
		s := w.take(other.All(lockapi.Permits("s", 2, 3)).Acquire)
		if p := dry(c.All(lockapi.Exclusive("free"), lockapi.Exclusive("x"))); p.Position != 1 || p.Lock.Name != "x" || p.Lock.Holders[0].Label != "other" {
			t.Errorf("%+v", p)
		}
		next := w.begin(other.Mutex("x"))
		synctest.Wait()
		if p := dry(c.All(lockapi.Shared("x"))); p.Position != 2 {
			t.Errorf("%+v", p)
		}
		dry(c.All(lockapi.Shared("r")))
		dry(c.All(lockapi.Exclusive("r")))
		dry(c.All(lockapi.Permits("s", 1, 3)))
		dry(c.All(lockapi.Permits("s", 2, 3)))
		if _, err := c.All(lockapi.Exclusive("s")).DryRun(w.ctx); !errors.Is(err, lockapi.ErrConflict) {
			t.Error(err)
		}
		dry(c.All(lockapi.Permits("s", 1, 2)))
		dry(c.All(lockapi.Permits("s", 1, 4)))
		dry(c.All(lockapi.Permits("s", 2, 4)))
		dry(c.Some(1, lockapi.Exclusive("x"), lockapi.Exclusive("r"), lockapi.Exclusive("free")))
		dry(c.Some(2, lockapi.Exclusive("x"), lockapi.Exclusive("r"), lockapi.Exclusive("free")))
		mine := w.acquire(c.Mutex("mine").WithOwner("me"))
		dry(c.All(lockapi.Exclusive("mine")).WithOwner("me"))
		dry(c.All(lockapi.Exclusive("mine")).WithOwner("you"))
		w.release(mine)
		w.release(x)
		w.release(<-next)
		w.release(r)
		w.release(s)
	})
}
