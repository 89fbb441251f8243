package session_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// releaseDelay is how long a release of slowReleaser takes to reach the service.
const releaseDelay = time.Second

// slowReleaser returns a client with background releases, which every other command overtakes.
func (w *world) slowReleaser(o lockapi.Options) (*lockapi.Client, *sessiontest.Line) {
	o.BackgroundRelease = true
	c, l := w.Client(o)
	l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if c.Op == api.OpRelease {
			select {
			case <-time.After(releaseDelay):
			case <-ctx.Done():
				return api.Result{}, errors.Join(sessiontest.ErrLine, ctx.Err())
			}
		}
		return pass()
	}, nil)
	return c, l
}

func timeOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestBackgroundReleaseReturnsAtOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.slowReleaser(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		took := timeOf(func() {
			w.Release(g)
			w.Release(g)
			assert.NoError(t, errorOf(c.Mutex("xy").TryAcquire(w.Ctx)))
		})
		require.Zero(t, took, "two releases and a try of another name have waited; want none to")
		require.False(t, g.Valid(), "the grant has not ended")
		require.Error(t, kit.GrantContext(g).Err(), "the grant has not ended")
		next := w.Begin(c.Mutex("x"))
		synctest.Wait()
		require.Len(t, w.Show("x").Waiters, 1, "want the next acquire in the queue, behind the release")
		require.Greater(t, (<-next).Token, g.Token, "want a higher token")
		synctest.Wait() // the grant can arrive before the line has logged the release
		releases := len(l.Executed(api.OpRelease))
		require.Equal(t, 1, releases)
	})
}

//fault:pending-release-visible
//fault:every-acquire-overtakes-release
func TestClientNeverSeesItsPendingRelease(t *testing.T) {
	type call func(context.Context, *lockapi.Client) error
	isFree := func(name string) call {
		return func(ctx context.Context, c *lockapi.Client) error {
			info, err := c.Inspect(ctx, name)
			if info.HolderCount > 0 {
				return fmt.Errorf("got %+v; want a free lock", info)
			}
			return err
		}
	}
	releases := map[string]func(*world, *lockapi.Client){
		"one name": func(w *world, c *lockapi.Client) { w.Release(w.Acquire(c.Mutex("p/x"))) },
		"three names": func(w *world, c *lockapi.Client) {
			w.Release(w.acquireAll(c, lockapi.Exclusive("a"), lockapi.Exclusive("b"), lockapi.Exclusive("p/x")))
		},
		"two readers": releaseTwoReaders,
	}
	for name, next := range map[string]call{
		"try": func(ctx context.Context, c *lockapi.Client) error { return errorOf(c.Mutex("p/x").TryAcquire(ctx)) },
		"try of several": func(ctx context.Context, c *lockapi.Client) error {
			return errorOf(c.All(lockapi.Exclusive("free"), lockapi.Exclusive("p/x")).TryAcquire(ctx))
		},
		"another kind": func(ctx context.Context, c *lockapi.Client) error {
			return errorOf(c.Semaphore("p/x", 2).Acquire(ctx, 1))
		},
		"read": isFree("p/x"),
		"listing": func(ctx context.Context, c *lockapi.Client) error {
			for info, err := range c.List(ctx, "p") {
				return errors.Join(err, fmt.Errorf("%q is listed; want no lock", info.Name))
			}
			return nil
		},
	} {
		for of, release := range releases {
			inWorld(t, func(t *testing.T, w *world) {
				c, _ := w.slowReleaser(lockapi.Options{})
				release(w, c)
				name := name + ", after the release of " + of
				short, cancel := context.WithTimeout(w.Ctx, releaseDelay*3/4)
				defer cancel()
				err := next(short, c)
				assert.ErrorIs(t, err, lockapi.ErrUnavailable, name)
				require.NotErrorIs(t, err, lockapi.ErrNotAcquired, name+": the lock is reported as busy")
				assert.NoError(t, next(w.Ctx, c), name)
			})
		}
	}
}

func (w *world) acquireAll(c *lockapi.Client, specs ...lockapi.LockSpec) *lockapi.Grant {
	g, err := c.All(specs...).Acquire(w.Ctx)
	require.NoError(w.T, err)
	return g
}

// releaseTwoReaders leaves two releases of a name pending, which end half a releaseDelay apart.
func releaseTwoReaders(w *world, c *lockapi.Client) {
	first, second := w.acquireAll(c, lockapi.Shared("p/x")), w.acquireAll(c, lockapi.Shared("p/x"))
	w.Release(first)
	time.Sleep(releaseDelay / 2)
	w.Release(second)
}

//fault:pending-release-visible
func TestPendingReleaseOfAReader(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.slowReleaser(lockapi.Options{})
		stays, err := c.RWMutex("rw").RAcquire(w.Ctx)
		require.NoError(t, err)
		leaves, err := c.RWMutex("rw").RAcquire(w.Ctx)
		require.NoError(t, err)
		w.Release(leaves)
		assert.NoError(t, errorOf(stays.TryUpgrade(w.Ctx)), "an upgrade of the last reader")
	})
}

//fault:pending-release-encloses
func TestPendingReleaseEnclosesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.slowReleaser(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		nested := context.WithoutCancel(kit.GrantContext(g))
		w.Release(g)
		assert.NoError(t, errorOf(c.Mutex("x").Acquire(nested)))
	})
}

//fault:job-result-left-pending
func TestReleasesThatStillWait(t *testing.T) {
	for name, acquire := range map[string]func(*world, *lockapi.Client) *lockapi.Grant{
		"a job": func(w *world, c *lockapi.Client) *lockapi.Grant {
			return w.Take(sessiontest.RunOf(c.Job("x", job.Spec{})))
		},
		"an owner": func(w *world, c *lockapi.Client) *lockapi.Grant {
			return w.Acquire(c.Mutex("x").WithReentrantOwner("o"))
		},
		"a nested wait": func(w *world, c *lockapi.Client) *lockapi.Grant {
			g := w.Acquire(c.Mutex("x"))
			w.Acquire(c.Mutex("y"))
			c.Mutex("y").AcquireAsync(context.WithoutCancel(kit.GrantContext(g)))
			synctest.Wait()
			return g
		},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			c, _ := w.slowReleaser(lockapi.Options{})
			w.Release(acquire(w, c))
			require.Empty(t, w.Show("x").Holders, name+": the release returned before it took effect")
		})
	}
}

//fault:pending-releases-unbounded
func TestPendingReleasesAreBounded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.slowReleaser(lockapi.Options{})
		for i := range 258 {
			g := w.Acquire(c.Mutex(fmt.Sprint(i)))
			if took := timeOf(func() { w.Release(g) }); (took > 0) != (i == 256) {
				t.Fatalf("release %d took %v; want only release 256 to wait", i, took)
			}
		}
	})
}

//fault:close-ignores-pending-release
func TestCloseWaitsForPendingReleases(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.slowReleaser(lockapi.Options{})
		require.NoError(t, c.Mutex("x").Do(w.Ctx, func(context.Context, lockapi.Token) error { return nil }))
		releaseTwoReaders(w, c)
		require.NoError(t, c.Close(w.Ctx))
		require.Len(t, l.Executed(api.OpRelease), 3, "Close returned before every release took effect")
	})
}

//fault:failed-release-not-logged
func TestBackgroundReleaseOfALostGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var log strings.Builder
		c, l := w.slowReleaser(lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		expired := w.Acquire(c.Mutex("expired"))
		w.Stall(ttl)
		w.Release(expired)
		assert.Len(t, l.Executed(api.OpRelease), 1, "only the response can show that the service had it")
		forced := w.Acquire(c.Mutex("forced"))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpRelease {
				r.Status = api.StatusNotHeld
			}
			return r, err
		}, nil)
		w.Release(forced)
		require.NoError(t, c.Close(w.Ctx))
		if want := `msg="lockd: background release failed" name=forced`; !strings.Contains(log.String(), want) {
			t.Errorf("the log is %s; want %s", &log, want)
		}
	})
}

// A min hold applies exactly if the application has had the grant, however the grant ends.
func TestMinHoldAfterAnOrphanRelease(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*world, *sessiontest.Line, *lockapi.Pending)
		want error
	}{
		"canceled before use": {func(_ *world, _ *sessiontest.Line, p *lockapi.Pending) { p.Cancel() }, nil},
		"expired": {func(w *world, _ *sessiontest.Line, p *lockapi.Pending) {
			g := w.Granted(p)
			w.Stall(ttl)
			w.Release(g)
		}, lockapi.ErrNotAcquired},
		"failed downgrade": {func(w *world, l *sessiontest.Line, p *lockapi.Pending) {
			respondOnce(l, 0, lockapi.ErrUnsupported)
			_, _ = w.Granted(p).Downgrade(w.Ctx)
		}, lockapi.ErrNotAcquired},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			client, l := w.Client(lockapi.Options{})
			p := client.Mutex("x").WithMinHold(time.Hour).AcquireAsync(w.Ctx)
			<-p.Done()
			c.end(w, l, p)
			time.Sleep(2 * ttl)
			require.Len(t, l.Executed(api.OpRelease), 1, name+": not released")
			assert.ErrorIs(t, errorOf(client.Mutex("x").TryAcquire(w.Ctx)), c.want, name)
		})
	}
}

func TestAcquireReleasesAGrantWithinItsMargin(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAcquire {
				defer time.Sleep(2900 * time.Millisecond)
			}
			return pass()
		}, nil)
		_, err := c.Mutex("x").WithMinHold(3 * time.Second).WithMaxHold(3 * time.Second).Acquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrLost)
		w.WantIdle("x")
	})
}
