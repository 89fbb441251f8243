//go:build root

package system

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A client keeps reacquiring a cached lock while its cluster is replaced by a backup that is older
// than its tokens. The next holder has the lock to itself, with a higher token than all of those.
func TestRestoreWhileLocksAreCached(t *testing.T) {
	t.Parallel()
	c, o := startCluster(t), lockapi.Options{TTL: 6 * time.Second}
	caching, backup := c.client(t, o), filepath.Join(t.TempDir(), "backup")
	cacheLocks(t, caching, "x")
	mustLockd(t, "snapshot", "save", backup, "--endpoints", c.endpoints())
	var last atomic.Uint64
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	work.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if g, err := caching.Mutex("x").WithCache(time.Hour).Acquire(ctx); err == nil {
				if before := last.Swap(uint64(g.Token)); before >= uint64(g.Token) && g.Valid() {
					t.Errorf("token %d after %d", g.Token, before)
				}
				_ = g.Release(ctx) // it might have been lost
			}
		}
	})
	kit.WaitFor(t, "local acquires", func() bool { return caching.CacheStats().LocalAcquires > 100 })
	c.all().Kill()
	for _, n := range c.nodes {
		require.NoError(t, os.RemoveAll(n.DataDir()))
	}
	c.awaitBackup()
	mustLockd(t, "snapshot", "restore", backup, "--endpoints", c.endpoints())
	next, err := c.client(t, lockapi.Options{}).Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	if before := last.Swap(uint64(next.Token)); before >= uint64(next.Token) {
		t.Errorf("token %d after %d", next.Token, before)
	}
	if _, err := caching.Mutex("x").WithCache(time.Hour).TryAcquire(ctx); err == nil {
		t.Error("two holders")
	}
	require.NoError(t, next.Release(ctx))
	kit.WaitFor(t, "the first client continues", func() bool { return last.Load() > uint64(next.Token) })
}
