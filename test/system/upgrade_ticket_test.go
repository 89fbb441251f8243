//go:build root

package system

import (
	"context"
	"errors"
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

// A detached and a resumed lock of the previous release outlast the upgrade, a rollback, the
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
	tickets, tokens := map[string]string{}, map[string]lockapi.Token{}
	handOff := func(g *lockapi.Grant, failure error) error {
		return g.HandOff(ctx, time.Hour, func(_ context.Context, ticket string) error {
			if failure == nil {
				tickets[g.Name], tokens[g.Name] = ticket, g.Token
			}
			return failure
		})
	}
	for _, name := range []string{"detached", "resumed", "staged"} {
		for _, failure := range []error{errors.New("the broker is down"), nil} { // the first frees the lock
			grant, err := web.Mutex(name).TryAcquire(ctx)
			require.NoError(t, err)
			require.Equal(t, failure, handOff(grant, failure))
		}
	}
	resumed, err := web.Resume(ctx, tickets["resumed"])
	require.NoError(t, err)
	staged, err := web.Resume(ctx, tickets["staged"])
	require.NoError(t, err)
	requireTaken := func(*node) {
		for name := range tickets {
			_, err := web.Mutex(name).TryAcquire(ctx)
			require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		}
		c.requireResume(tickets["resumed"], exitNotAcquired)
	}
	for _, program := range []string{binary, previous, binary} {
		require.ErrorIs(t, handOff(staged, nil), lockapi.ErrUnsupported)
		c.roll(program, load, data, requireTaken)
	}
	mustLockd(t, "upgrade", "finalize", "--endpoints", c.endpoints())
	require.NoError(t, handOff(staged, nil))
	_, err = web.Resume(ctx, tickets["staged"])
	require.NoError(t, err)
	c.roll(binary, load, data, requireTaken)
	require.NoError(t, resumed.Err())
	listing, err := exec.Command(previous, "ls", "--endpoints", c.endpoints()).CombinedOutput()
	require.NoError(t, err, "%s", listing)
	assert.Contains(t, string(listing), "staged", "the previous release must still list it")
	load.stop()

	backup := filepath.Join(t.TempDir(), "backup")
	mustLockd(t, "snapshot", "save", backup, "--endpoints", c.endpoints())
	require.NoError(t, web.Close(ctx))
	for _, n := range c.nodes {
		n.Kill()
		require.NoError(t, os.RemoveAll(n.DataDir()))
	}
	c.awaitBackup()
	mustLockd(t, "snapshot", "restore", backup, "--clients-stopped", "--endpoints", c.endpoints())

	worker := c.openClient()
	for name, ticket := range tickets {
		grant, err := worker.Resume(ctx, ticket)
		require.NoError(t, err, name)
		assert.Greater(t, grant.Token, tokens[name])
		assert.Len(t, c.show(name).Holders, 1)
		c.requireResume(ticket, exitNotAcquired)
		require.NoError(t, grant.Release(ctx))
		c.requireResume(ticket, exitHoldEnded)
		assert.Empty(t, c.show(name).Holders)
	}
}

// openClient returns a Go client whose session outlasts the restarts of a slow host.
func (c *cluster) openClient() *lockapi.Client {
	c.t.Helper()
	client, err := lockapi.Open(c.t.Context(), "lockd://"+c.endpoints(), lockapi.Options{TTL: time.Minute})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = client.Close(context.Background()) })
	return client
}
