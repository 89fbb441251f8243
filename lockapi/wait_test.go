package lockapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

type work = func(context.Context, lockapi.Token) error

// waitingCalls returns each way to wait at most d for the lock "a", and to work under it.
func waitingCalls(c *lockapi.Client, d time.Duration) map[string]func(context.Context, work) error {
	m, rw := c.Mutex("a").WithWait(d).WithNote("who", "why"), c.RWMutex("a").WithWait(d)
	s, all := c.Semaphore("s", 2).WithWait(d), c.All(lockapi.Exclusive("a"), lockapi.Shared("b")).WithWait(d)
	then := func(acquire func(context.Context) (*lockapi.Grant, error)) func(context.Context, work) error {
		return func(ctx context.Context, f work) error {
			g, err := acquire(ctx)
			if err != nil {
				return err
			}
			return g.Do(ctx, f)
		}
	}
	return map[string]func(context.Context, work) error{
		"Mutex.Do": m.Do, "RWMutex.Do": rw.Do, "RWMutex.RDo": rw.RDo,
		"Mutex.Acquire": then(m.Acquire), "RWMutex.RAcquire": then(rw.RAcquire), "All.Acquire": then(all.Acquire),
		"Mutex.AcquireAsync": then(func(ctx context.Context) (*lockapi.Grant, error) {
			return m.AcquireAsync(ctx).Result()
		}),
		"Semaphore.Do": func(ctx context.Context, f work) error { return s.Do(ctx, 1, f) },
		"All.Do": func(ctx context.Context, f work) error {
			return all.Do(ctx, func(ctx context.Context, _ []lockapi.HeldLock) error { return f(ctx, 0) })
		},
	}
}

func TestWithWaitEndsTheWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		w.Take(c.All(lockapi.Exclusive("a"), lockapi.Permits("s", 2, 2)).Acquire)
		for _, limits := range []struct{ wait, ctx time.Duration }{
			{3 * time.Second, time.Minute}, {time.Minute, time.Second}, {0, time.Minute},
		} {
			for name, call := range waitingCalls(c, limits.wait) {
				began := time.Now()
				err := call(w.Timeout(limits.ctx), uncalled(t))
				assert.Equal(t, min(limits.wait, limits.ctx), time.Since(began), name)
				assert.ErrorIs(t, err, lockapi.ErrNotAcquired, name)
				if limits.wait > 0 {
					assert.ErrorIs(t, err, context.DeadlineExceeded, name)
				}
				w.WantNoWaiters("a")
				w.WantNoWaiters("s")
			}
		}
		_, want := c.Mutex("a").Acquire(w.Timeout(time.Second))
		_, got := c.Mutex("a").WithWait(time.Second).Acquire(w.Timeout(time.Minute))
		assert.EqualError(t, got, want.Error())
	})
}

func TestWithWaitDoesNotLimitTheWork(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		for _, d := range []time.Duration{0, time.Second} {
			for name, call := range waitingCalls(c, d) {
				assert.NoError(t, call(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
					time.Sleep(2 * time.Second)
					return ctx.Err()
				}), name)
			}
		}
	})
}

func TestNegativeWaitIsInvalid(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		for name, call := range waitingCalls(c, -1) {
			assert.ErrorIs(t, call(w.Ctx, uncalled(t)), lockapi.ErrInvalid, name)
		}
	})
}

func TestWithWaitLimitsATryInAnOutage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, line := w.Client(lockapi.Options{})
		line.Cut()
		defer line.Heal()
		began := time.Now()
		_, err := c.Mutex("a").WithWait(time.Second).TryAcquire(w.Timeout(time.Minute))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.NotErrorIs(t, err, lockapi.ErrNotAcquired)
		assert.Less(t, time.Since(began), 2*time.Second)
	})
}

func TestLockerOutlastsItsWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		holder := w.Acquire(c.Mutex("a"))
		time.AfterFunc(2*time.Second, func() { _ = holder.Release(w.Ctx) })
		l := c.Mutex("a").WithWait(time.Second).Locker(func(err error) { t.Error(err) })
		l.Lock()
		defer l.Unlock()
		assert.False(t, holder.Valid())
	})
}
