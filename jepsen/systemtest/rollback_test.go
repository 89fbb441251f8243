//go:build system

package systemtest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi"
)

// All nodes restart from disks that have a client's session, but not its latest grant. The outage
// is far shorter than its TTL. An ordinary restart costs it nothing.
func TestRolledBackSessionEnds(t *testing.T) {
	t.Parallel()
	c, old := startCluster(t), t.TempDir()
	client := c.client(t, lockapi.Options{TTL: time.Hour})
	acquire := func(name string) *lockapi.Grant {
		grant, err := client.Mutex(name).Acquire(t.Context())
		require.NoError(t, err)
		return grant
	}
	first := acquire("first")
	c.killAll()
	for _, n := range c.nodes {
		require.NoError(t, os.CopyFS(filepath.Join(old, n.id), os.DirFS(n.dataDir())))
	}
	c.start()
	forgotten := acquire("second")
	require.NoError(t, first.Context().Err())

	c.killAll()
	for _, n := range c.nodes {
		require.NoError(t, os.RemoveAll(n.dataDir()))
		require.NoError(t, os.CopyFS(n.dataDir(), os.DirFS(filepath.Join(old, n.id))))
	}
	c.start()
	require.Eventually(t, "the client gives up its lock", func() bool { return forgotten.Context().Err() != nil })
	if next := acquire("second"); next.Token <= forgotten.Token {
		t.Errorf("token %v after %v", next.Token, forgotten.Token)
	}
}
