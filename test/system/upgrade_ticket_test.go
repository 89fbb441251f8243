//go:build root

package system

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// Exit statuses of lockd run --resume.
const exitHoldEnded, exitNotAcquired = 66, 75

// requireResume runs a worker of this tree's build, which succeeds if it gets the lock.
func (c *cluster) requireResume(ticket string, want int) {
	c.t.Helper()
	cmd := exec.Command(binary, "run", "--endpoints", c.endpoints(), "--resume", "-", "--", "true")
	cmd.Stdin = strings.NewReader(ticket + "\n")
	start(c.t, cmd).requireExit(c.t, want)
}

func (l *library) detach(t *testing.T, name string) (ticket string) {
	t.Helper()
	grant, err := l.acquire(t.Context(), name, nil)
	require.NoError(t, err, l.name)
	ticket, err = grant.Detach(t.Context(), time.Hour)
	require.NoError(t, err, l.name)
	return ticket
}

// checkTickets checks that the program is still the only worker of its resumed lock, and that a
// worker of this tree's build frees a lock that the program detaches.
func (l *library) checkTickets(t *testing.T, c *cluster) {
	t.Helper()
	valid, err := l.resumed.Check(t.Context())
	require.NoError(t, err, l.name)
	require.True(t, valid, "%s has lost its resumed lock", l.name)
	c.requireResume(l.ticket, exitNotAcquired)

	name := "handed/" + l.name
	c.requireResume(l.detach(t, name), 0)
	require.Empty(t, c.show(name).Holders, name)
}

// finishResumed ends the resumed work with a success, which frees its lock.
func (l *library) finishResumed(t *testing.T, c *cluster) {
	t.Helper()
	require.NoError(t, releaseHeld(t.Context(), l.resumed), l.name)
	c.requireResume(l.ticket, exitHoldEnded)
	require.Empty(t, c.show("resumed/"+l.name).Holders, l.name)
}

// A lock that was detached in a cluster of the previous release outlasts the upgrade, its
// finalization, a restart of every node, and a restore.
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
	ticket, err := grant.Detach(ctx, time.Hour)
	require.NoError(t, err)
	requireTaken := func(*node) {
		_, err := web.Mutex("export").TryAcquire(ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
	}
	c.roll(binary, load, data, requireTaken)
	mustLockd(t, "upgrade", "finalize", "--endpoints", c.endpoints())
	c.roll(binary, load, data, requireTaken)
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
