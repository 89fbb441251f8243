package lockapi_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// A freeze waits for the running deployment, keeps later ones out, and lets its own work through.
func TestPrefix(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		release, _ := w.Client(lockapi.Options{Label: "release"})
		ci, _ := w.Client(lockapi.Options{})
		running := w.Acquire(ci.Mutex("deploy/web"))
		if p, err := release.All(lockapi.Prefix("deploy/")).DryRun(w.Ctx); err != nil || p.Free {
			t.Errorf("a dry run above a held name: %+v, %v", p, err)
		}
		pending := w.Begin(release.Prefix("deploy/"))
		synctest.Wait()
		later := w.Begin(ci.Mutex("deploy/api"))
		synctest.Wait()
		step, err := ci.Mutex("deploy/db").TryAcquire(kit.GrantContext(running))
		require.NoError(t, err)
		w.Release(step)
		w.Release(running)

		freeze := <-pending
		if held := freeze.Held(); held[0].LockSpec != lockapi.Prefix("deploy/") {
			t.Errorf("got %+v; want the prefix deploy/", held)
		}
		l, err := ci.Inspect(w.Ctx, "deploy/api")
		if err != nil || len(l.Overlaps) != 1 || !l.Overlaps[0].IsPrefix || l.Overlaps[0].Holders[0].Label != "release" {
			t.Errorf("got %+v, %v; want the prefix that release holds as the only overlap", l, err)
		}
		if _, err := release.Mutex("deploy/api").TryAcquire(w.Ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("another owner in the same session: %v", err)
		}
		api := release.All(lockapi.Exclusive("deploy/api"))
		for ctx, free := range map[context.Context]bool{w.Ctx: false, kit.GrantContext(freeze): true} {
			if p, err := api.DryRun(ctx); err != nil || p.Free != free {
				t.Errorf("a dry run: %+v, %v, want free: %v", p, err, free)
			}
		}
		hotfix, err := release.Mutex("deploy/api").TryAcquire(kit.GrantContext(freeze))
		require.NoError(t, err)
		w.Release(hotfix)
		if _, err := freeze.Downgrade(w.Ctx); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("a downgrade: %v", err)
		}
		if _, err := ci.Mutex("deploy/").TryAcquire(w.Ctx); !errors.Is(err, lockapi.ErrConflict) {
			t.Errorf("the prefix as a plain lock: %v", err)
		}
		w.Release(freeze)
		w.Release(<-later)
	})
}

func TestPrefixIsRejected(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		_, err := c.Prefix("deploy").TryAcquire(w.Ctx)
		if !errors.Is(err, lockapi.ErrInvalid) || !strings.Contains(err.Error(), `as in "deploy/"`) {
			t.Errorf("without a separator: %v", err)
		}
		_, err = c.All(lockapi.Prefix("a/"), lockapi.Shared("a/b")).TryAcquire(w.Ctx)
		if !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("with a name below it: %v", err)
		}
		limited, err := lockapi.New(&sessiontest.Limited{Backend: w.Machine}, lockapi.Options{})
		require.NoError(t, err)
		if _, err := limited.Prefix("a/").TryAcquire(w.Ctx); !errors.Is(err, lockapi.ErrUnsupported) {
			t.Errorf("without the capability: %v", err)
		}
	})
}

// A name below a held prefix is locked, and a watch of it sees the prefix end.
func TestFrozenNameIsLocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ctx := mem.New(), t.Context()
		defer b.Close()
		c, err := lockapi.New(b, lockapi.Options{})
		require.NoError(t, err)
		defer c.Close(ctx)
		freeze, err := c.Prefix("deploy/").Acquire(ctx)
		require.NoError(t, err)
		for _, isLocked := range []func(context.Context) (bool, error){
			c.Mutex("deploy/web").IsLocked, c.RWMutex("deploy/web").IsLocked, c.Semaphore("deploy/web", 2).IsLocked,
		} {
			if locked, err := isLocked(ctx); err != nil || !locked {
				t.Errorf("got %t, %v; want it locked", locked, err)
			}
		}
		within, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		for events, err := range c.Watch(within, "deploy/web", 0) {
			require.NoError(t, err)
			if len(events.All) > 0 && events.All[0].Name == "deploy/" {
				break
			}
			_ = freeze.Release(ctx)
		}
	})
}
