//go:build root

package system

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A cluster of the previous release is upgraded, rolled back and upgraded again. Until it is
// finalized, a detach fails alone, and keeps its grant. Afterwards, a detached lock outlasts a
// restart of every node, and a restore.
func TestUpgradeWithDetachedLock(t *testing.T) {
	kit.Large(t)
	previous := servers.PreviousRelease(t)
	t.Parallel()
	ctx, c := t.Context(), prepareCluster(t, frequentSnapshots...)
	c.startWith(previous)
	data := c.storeSample(previous)
	load := countWithCommands(t, "lockd://"+c.endpoints(), binary, previous)
	web := c.openClient()
	grant, err := web.Mutex("export").Acquire(ctx)
	require.NoError(t, err)
	for _, program := range []string{binary, previous, binary} {
		c.roll(program, load, data, func(*node) {
			_, err = grant.Detach(ctx, time.Hour)
			require.ErrorIs(t, err, lockapi.ErrUnsupported)
			require.NoError(t, grant.Err())
		})
	}
	assert.ErrorContains(t, err, "lockd upgrade finalize")

	mustLockd(t, "upgrade", "finalize", "--endpoints", c.endpoints())
	ticket, err := grant.Detach(ctx, time.Hour)
	require.NoError(t, err)
	c.roll(binary, load, data, func(*node) {
		_, err := web.Mutex("export").TryAcquire(ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
	})
	listing, err := exec.Command(previous, "ls", "--endpoints", c.endpoints()).CombinedOutput()
	require.NoError(t, err, "%s", listing)
	assert.Contains(t, string(listing), "export", "the previous release must still list it")
	load.stop()
	require.NoError(t, web.Close(ctx))

	backup := filepath.Join(t.TempDir(), "backup")
	mustLockd(t, "snapshot", "save", backup, "--endpoints", c.endpoints())
	for _, n := range c.nodes {
		n.Kill()
		require.NoError(t, os.RemoveAll(n.DataDir()))
	}
	c.awaitBackup()
	mustLockd(t, "snapshot", "restore", backup, "--clients-stopped", "--endpoints", c.endpoints())

	worker := c.openClient()
	resumed, err := worker.Resume(ctx, ticket)
	require.NoError(t, err)
	assert.Greater(t, resumed.Token, grant.Token)
	_, err = worker.Resume(ctx, ticket)
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
	require.NoError(t, resumed.Release(ctx))
	_, err = worker.Resume(ctx, ticket)
	require.ErrorIs(t, err, lockapi.ErrHoldEnded)
	assert.Empty(t, c.show("export").Holders)
}

// openClient returns a Go client whose session outlasts the restarts of a slow host.
func (c *cluster) openClient() *lockapi.Client {
	c.t.Helper()
	client, err := lockapi.Open(c.t.Context(), "lockd://"+c.endpoints(), lockapi.Options{TTL: time.Minute})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = client.Close(context.Background()) })
	return client
}
