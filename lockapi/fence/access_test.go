package fence

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A writer loses its file lock at each step, and a later holder reads. As on NFS, the writer can
// then no longer use the token file, but can still create and rename files.
//
//fault:lost-file-lock-renames
func TestLostFileLock(t *testing.T) {
	for _, lostAt := range []string{"create", "write", "sync", "rename"} {
		path := filepath.Join(t.TempDir(), "report")
		require.NoError(t, WriteFile(path, []byte("read"), 0o600, 1))
		err := withAccess("write", path, 1, func(a *access) error {
			file := a.replacement(0o600)
			file.Before = func(step string) error {
				if step == lostAt {
					require.NoError(t, a.tokenFile.Close())
					_, err := ReadFile(path, 2)
					require.NoError(t, err)
				}
				return nil
			}
			return a.write(file, []byte("stale"))
		})
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("lost before %q: got %v; want a failure", lostAt, err)
		}
		if got, err := os.ReadFile(path); string(got) != "read" {
			t.Errorf("lost before %q: the file has %q (%v) after a read with a higher token", lostAt, got, err)
		}
	}
}
