//go:build root

package system

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// The runbook's migration keeps a hold, and the operator's tools work afterwards.
func TestChangeLogStore(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	mustLockd(t, "hold", "kept", "--for", "1h", "--why", "a test", "--endpoints", c.endpoints())
	for _, n := range c.nodes {
		n.terminate()
		require.NoError(t, os.RemoveAll(n.DataDir()))
		n.SetFlag("--log-store", "boltdb")
		n.boot()
		c.members("replace", n.ID, n.ID, n.Address)
		n.AwaitReady(t)
		require.FileExists(t, filepath.Join(n.DataDir(), "log", "log.db"))
	}
	c.awaitHolders("kept", 1)
	report, _ := lockd(t.Context(), "doctor", "--json", "--endpoints", c.endpoints()) // the host can cause findings
	require.Contains(t, report, `"findings"`)
	require.NotContains(t, report, "data directory")
	c.nodes[0].terminate()
	mustLockd(t, "snapshot", "save", "--data-dir", c.nodes[0].DataDir(), filepath.Join(t.TempDir(), "backup"))
}

// The log stays within the file that it has, and the node restarts on a disk without a free byte.
func TestBoltDBOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := volume.Tmpfs(t, 32<<20)
	port := porttest.Port(t)
	endpoint := fmt.Sprint("127.0.0.1:", port)
	data := filepath.Join(disk, "data")
	args := singleNode(data, port, "--log-store", "boltdb")
	n := start(t, exec.Command(binary, args...))
	n.AwaitReady(t)
	mustLockd(t, "hold", "kept", "--for", "1h", "--why", "before it was full", "--endpoints", endpoint)
	for range kit.Size(2, 1) {
		writeLog(t, endpoint, 40<<20)
		kit.WaitFor(t, "the reserve", func() bool {
			_, err := os.Stat(filepath.Join(data, "reserve"))
			return err == nil
		})
		n.Kill()
		fillDisk(t, disk, 0)
		n = start(t, exec.Command(binary, args...))
		n.AwaitReady(t)
		writeLog(t, endpoint, 20<<20)
		require.Contains(t, mustLockd(t, "show", "kept", "--endpoints", endpoint), "before it was full")
		require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	}
}

// writeLog adds about that many bytes to a cluster's log, and nothing to its state.
func writeLog(t *testing.T, endpoint string, bytes int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // a busy host needs more than one
	defer cancel()
	client, err := lockapi.Open(ctx, "lockd://"+endpoint, lockapi.Options{TTL: time.Minute})
	require.NoError(t, err)
	for range bytes / (32 << 10) {
		grant, err := client.All(longNames("")...).Acquire(ctx)
		require.NoError(t, err)
		require.NoError(t, grant.Release(ctx))
	}
	require.NoError(t, client.Close(ctx))
}
