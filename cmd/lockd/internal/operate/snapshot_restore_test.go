package operate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// The cluster must learn of a restore even if the command cannot read the file. This one is so
// large that the node rejects it in mid-upload.
func TestUnreadableBackupReachesTheCluster(t *testing.T) {
	term, file := serveNode(t), filepath.Join(t.TempDir(), "backup")
	term.run("snapshot restore "+file, cli.ExitUsage, "no such file")
	require.NoError(t, os.WriteFile(file, make([]byte, 16<<20), 0o600))
	for range 2 {
		term.run("snapshot restore "+file, cli.ExitFailure, "not a lockd backup.*grants nothing until.*--no-backup")
	}
	term.run("snapshot restore --no-backup --clients-stopped", 0, "")
	term.run("hold deploy --for 1m --hold-key k", 0, "")

	newer := &recorder{Backend: mem.New(), calls: make(chan any, 1)}
	term = serveBackend(t, newer)
	term.run("snapshot restore --dry-run "+file, cli.ExitFailure, "not a lockd backup")
	term.run("snapshot restore "+t.TempDir(), cli.ExitFailure, "is a directory")
	require.Empty(t, newer.calls, "a dry run or a directory has reached the cluster")
	term.run("snapshot restore "+file, 0, "has restored the backup")
}
