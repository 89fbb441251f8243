//go:build root

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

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

// The node stops and says why. It has lost nothing when it restarts.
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
	// The node would delete its reserve to make room. With a second link, that frees nothing.
	kit.WaitFor(t, "the reserve", func() bool {
		return os.Link(filepath.Join(data, "reserve"), filepath.Join(disk, "reserve")) == nil
	})
	fillDisk(t, disk, 0)
	start(t, exec.Command(binary, "bench", "--clients", "4", "--duration", "1h", "--endpoints", endpoint))
	n.requireExit(t, 70)
	require.Contains(t, n.Stderr.String(), "the disk is full: free some space and restart the node")

	require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	start(t, exec.Command(binary, args...)).AwaitReady(t)
	require.Contains(t, mustLockd(t, "show", "kept", "--endpoints", endpoint), "before it was full")
}
