package lockapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// The rejected combinations are rejected even while the lock is in the cache.
func TestCacheCombinations(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		client, _ := w.Client(lockapi.Options{})
		m := client.Mutex("x").WithCache(time.Hour)
		w.Release(w.Acquire(m))
		for what, invalid := range map[string]*lockapi.Mutex{
			"owner": m.WithReentrantOwner("o"), "hold key": m.WithHoldKey("k"),
			"min hold": m.WithMinHold(time.Second), "max hold": m.WithMaxHold(time.Hour),
			"negative time": m.WithCache(-1), "short time": m.WithCache(time.Millisecond),
			"prefix": client.Prefix("x/").WithCache(time.Hour),
		} {
			_, err := invalid.Acquire(w.Ctx)
			assert.ErrorIs(t, err, lockapi.ErrInvalid, what)
		}

		w.Release(w.Take(m.WithMaxWaiters(1).TryAcquire))
		w.Release(w.Granted(m.AcquireAsync(w.Ctx)))
		canceled := m.AcquireAsync(w.Ctx)
		<-canceled.Done()
		canceled.Cancel()
		time.Sleep(time.Second)
		locker := m.Locker(func(err error) { t.Error(err) })
		locker.Lock()
		time.Sleep(time.Second)
		locker.Unlock()
		require.Equal(t, lockapi.CacheStats{Cached: 1, LocalAcquires: 4}, client.CacheStats(),
			"an acquire was not local")
		holders, err := m.Holders(w.Ctx)
		require.NoError(t, err)
		require.Len(t, holders, 1, "it is not listed as cached")
		require.True(t, holders[0].Cached, "it is not listed as cached")
		require.False(t, holders[0].Wanted, "it is not listed as cached")
	})
}

func TestBackendWithoutCaching(t *testing.T) {
	sessiontest.InWorld(t, func(t *testing.T, w *sessiontest.World) {
		line := &sessiontest.Line{Backend: w.Machine.Another()}
		client, err := sessiontest.NewClient(lockapi.Options{}, &sessiontest.Limited{Backend: line}, w.Now)
		require.NoError(t, err)
		defer client.Close(w.Ctx)
		_, err = client.RWMutex("x").WithCache(time.Hour).RAcquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrUnsupported)
		g := w.Acquire(client.Mutex("x"))
		line.Forget()
		g.Wanted()
		time.Sleep(time.Second)
		require.Empty(t, line.Sent(), "Wanted has sent a command")
	})
}
