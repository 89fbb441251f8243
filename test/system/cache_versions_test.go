//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/oldbuild"
	"github.com/lockd-io/lockd/internal/testing/porttest"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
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
	require.Eventually(t, "local acquires", func() bool { return caching.CacheStats().LocalAcquires > 100 })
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
	require.Eventually(t, "the first client continues", func() bool { return last.Load() > uint64(next.Token) })
}

// The frozen build's client knows nothing of caching, and does not expect a try to be queued.
// Its tries time out quickly, so this test does not share the CPU with parallel tests.
func TestFrozenClientAndCachedLock(t *testing.T) {
	old, n := oldbuild.Frozen(t, api.LevelFirst), startNode(t)
	run := func(args ...string) *process {
		return start(t, exec.Command(old, append([]string{"run", "--endpoints", n.Address}, args...)...))
	}
	try := func(name string, want int) {
		t.Helper()
		began := time.Now()
		run("--wait", "0", name, "--", "true").assertExit(t, want)
		t.Logf("%s: %v", name, time.Since(began))
	}
	client := (&cluster{t: t, nodes: []*node{n}}).client(t, lockapi.Options{})
	cacheLocks(t, client, "tried", "awaited", "used")
	try("tried", 0)
	run("awaited", "--", "true").assertExit(t, 0)
	used, err := client.Mutex("used").WithCache(time.Hour).Acquire(t.Context())
	require.NoError(t, err)
	try("used", 75)
	require.NoError(t, used.Release(t.Context()))
	startCaching(t, "lockd://"+n.Address, "stopped").stop(t)
	require.Eventually(t, "a try gets the lock, although the first ones give up too soon", func() bool {
		return run("--wait", "0", "stopped", "--", "true").wait(t) == 0
	})
}

// Below feature level 2, WithCache fails with advice, and Wanted does no harm.
func TestCachingAtFirstLevel(t *testing.T) {
	old, dir := oldbuild.Frozen(t, api.LevelFirst), "local://"+t.TempDir()
	t.Parallel()
	check := func(url, advice string) {
		t.Helper()
		client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
		require.NoError(t, err)
		defer client.Close(t.Context())
		_, err = client.Mutex("x").WithCache(time.Hour).Acquire(t.Context())
		if !errors.Is(err, lockapi.ErrUnsupported) || !strings.Contains(fmt.Sprint(err), advice) {
			t.Errorf("%s: %v", url, err)
		}
		held, err := client.Mutex("x").TryAcquire(t.Context())
		require.NoError(t, err)
		wanted, next := held.Wanted(), client.Mutex("x").AcquireAsync(t.Context())
		for range 100 {
			require.NoError(t, cycle(t.Context(), client.Mutex("y").Acquire))
		}
		select {
		case <-wanted:
			t.Errorf("%s: the holder is notified", url)
		default:
		}
		require.NoError(t, held.Release(t.Context()))
		_, err = next.Result()
		require.NoError(t, err)
	}
	n := newNode(t, "n1", porttest.Address(t), "--bootstrap-expect", "1")
	n.Program = old
	n.start()
	check("lockd://"+n.Address, "upgrade the nodes")
	n.change(binary)
	check("lockd://"+n.Address, "lockd upgrade finalize")
	require.Command(t, old, "run", "--backend", dir, "x", "--", "true")
	check(dir, "delete it")
}
