//go:build linux

// Package backends starts the backends that are no cluster, for tests that run on each. Redis and
// etcd need their servers, so they are included only with the build tag external.
package backends

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// Each runs a subtest with the URL of each backend.
func Each(t *testing.T, test func(t *testing.T, url string)) {
	t.Run("local", func(t *testing.T) { test(t, Local(t)) })
	if HasServers {
		t.Run("redis", func(t *testing.T) { test(t, redistest.Start(t, false).URL()) })
		t.Run("etcd", func(t *testing.T) {
			test(t, "etcd://"+servers.StartEtcd(t, installed.Etcd("etcd"), 1).Nodes[0].Address)
		})
	}
}

// Local returns the URL of a new directory, on a filesystem that local:// accepts on any host.
// It accepts values.
func Local(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "lockd-test-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return "local://" + dir + "?ephemeral=true"
}

// Path returns the setting of PATH with which a Python or JavaScript client runs the lockd under
// test as its bridge.
func Path(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.Symlink(servers.Program(t), filepath.Join(dir, "lockd")))
	return "PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH")
}
