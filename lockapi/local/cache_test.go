//go:build linux || darwin

package local_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A holder does not follow the log. Its cache must nevertheless outlast the recall timeout, and a
// recall must wake it after other processes have replaced the log.
func TestIdleProcessReturnsCachedLock(t *testing.T) {
	kit.Large(t)
	t.Parallel() // it mostly waits
	dir := t.TempDir()
	idle, err := lockapi.New(open(t, dir), lockapi.Options{})
	require.NoError(t, err)
	defer idle.Close(t.Context())
	b := open(t, dir)
	other, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer other.Close(t.Context())

	x := idle.Mutex("x").WithCache(time.Hour)
	kit.WaitFor(t, "a local acquire after a long idle time", func() bool { // a busy host can lose the lease
		before := idle.CacheStats().LocalAcquires
		g, err := x.Acquire(t.Context())
		require.NoError(t, err)
		require.NoError(t, g.Release(t.Context()))
		time.Sleep(time.Duration(api.RecallTimeout)) // the idle time itself
		g, err = x.Acquire(t.Context())
		require.NoError(t, err)
		require.NoError(t, g.Release(t.Context()))
		return idle.CacheStats().LocalAcquires > before
	})
	replaceLogs(t, b, dir, 1)
	began := time.Now()
	_, err = other.Mutex("x").TryAcquire(t.Context())
	require.NoError(t, err)
	t.Logf("acquired in %v: %+v", time.Since(began), idle.CacheStats())
	_, err = x.TryAcquire(t.Context())
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
}
