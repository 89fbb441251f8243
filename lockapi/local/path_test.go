//go:build linux || darwin

package local

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// systemd-escape turns eu-west into eu\x2dwest.
func TestPathIsNoPattern(t *testing.T) {
	top := t.TempDir()
	neighbor := mustOpen(t, filepath.Join(top, "a"))
	for _, name := range []string{`eu\x2dwest`, "[a]", "[", "*", "?", "%d"} {
		dir := filepath.Join(top, name)
		b := mustOpen(t, dir)
		old := logPath(dir, b.control.current.Load())
		b.control.boot[0]++ // the next process starts another log
		b.control.reserved.Store(0)
		require.NoError(t, b.Close())
		mustOpen(t, dir)
		require.NoFileExists(t, old)
		require.True(t, neighbor.control.logged(), "%s has removed another directory's log", name)
	}
}

// To the kernel, link/.. is the parent of the link's target.
func TestPathWithDotsAfterSymlink(t *testing.T) {
	top := t.TempDir()
	require.NoError(t, os.Symlink(t.TempDir(), filepath.Join(top, "link")))
	require.Equal(t, api.StatusOK, take(t, mustOpen(t, top+"/link/../locks"), "x", 1).Status)
	require.Equal(t, api.StatusBusy, take(t, mustOpen(t, top+"/locks"), "x", 2).Status)
}
