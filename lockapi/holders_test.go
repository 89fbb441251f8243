package lockapi_test

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/lockapi"
)

func TestHolders(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		other, _ := w.client(lockapi.Options{Label: "other"})
		type lock interface {
			IsLocked(ctx context.Context) (bool, error)
			Holders(ctx context.Context) ([]lockapi.Holder, error)
		}
		want := func(name string, m lock, locked bool, holders int) {
			t.Helper()
			is, err := m.IsLocked(w.ctx)
			if is != locked || err != nil {
				t.Errorf("%s: locked %v, %v", name, is, err)
			}
			all, err := m.Holders(w.ctx)
			if len(all) != holders || err != nil || holders > 0 && all[0].Label != "other" {
				t.Errorf("%s: %+v, %v", name, all, err)
			}
		}
		m, rw, s := c.Mutex("x"), c.RWMutex("x"), c.Semaphore("s", 3)
		want("free", m, false, 0)
		want("free", rw, false, 0)
		want("free", s, false, 0)
		w.take(other.RWMutex("x").RAcquire)
		w.take(other.RWMutex("x").RAcquire)
		want("two readers", m, true, 2)
		want("two readers", rw, true, 2)
		w.take(permitsOf(other.Semaphore("s", 3), 2))
		want("one permit is free", s, false, 1)
		w.take(permitsOf(other.Semaphore("s", 3), 1))
		want("no permit is free", s, true, 2)
		if _, err := c.Mutex("").Holders(w.ctx); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("no name: %v", err)
		}
		if len(l.sent()) != 0 || c.Session() != 0 {
			t.Error("a question has opened a session")
		}
	})
}
