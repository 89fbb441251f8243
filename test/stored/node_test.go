//go:build unix

package stored

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/sample"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// newNode returns a cluster's only node, which is not started.
func newNode(t *testing.T, flags ...string) (*launcher.Node, sample.Service) {
	n := servers.NewCluster(t, 1, flags...)[0]
	return n, sample.Service{Program: n.Program, Address: n.Address}
}

// awaitBackup starts a cluster of one node that grants nothing until it has restored a backup.
func awaitBackup(t *testing.T) sample.Service {
	n, service := newNode(t, "--await-backup")
	servers.Boot(t, n).Await(t, "a leader", func() bool { return n.Status(t.Context()).Leader != "" })
	return service
}

// openDataDirectory starts a node on a copy of a build's directory.
func openDataDirectory(t *testing.T, commit, store string) (sample.Service, *sample.Data) {
	n, service := newNode(t, "--log-store", store)
	n.SetFlag("--moved", n.Address) // another test might have the port that it had
	unpack(t, commit, store, n.DataDir())
	servers.Boot(t, n).AwaitReady(t)
	return service, reported(t, commit, store)
}

func TestRestoreBackup(t *testing.T) {
	t.Parallel()
	for _, commit := range slices.Concat(earlyBuilds, releases) {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			data := reported(t, commit, "backup")
			data.EndSessions()
			delete(data.Contents, sample.EtcdRevisions) // a restore puts each key anew, above the lost cluster's
			backup, err := filepath.Abs(filepath.Join("testdata", commit, "backup"))
			require.NoError(t, err)
			service := awaitBackup(t)
			restore := service.Command(t.Context(), t.TempDir(), "snapshot", "restore", backup, "--clients-stopped")
			out, err := restore.CombinedOutput()
			require.NoError(t, err, "%s", out)
			require.NoError(t, data.Compare(t.Context(), service))
			require.NoError(t, data.Use(t.Context(), service))
		})
	}
}

func TestOpenDataDirectory(t *testing.T) {
	t.Parallel()
	for _, commit := range releases {
		for _, store := range []string{"wal", "boltdb"} {
			t.Run(commit+"/"+store, func(t *testing.T) {
				t.Parallel()
				service, data := openDataDirectory(t, commit, store)
				require.NoError(t, data.Compare(t.Context(), service))
				require.NoError(t, data.Use(t.Context(), service))
			})
		}
	}
}
