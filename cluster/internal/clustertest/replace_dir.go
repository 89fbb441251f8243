package clustertest

import (
	"crypto/sha256"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// ReplaceDir moves the directory other to path, as a mount would. The function that it returns
// fails the test if anything in other has changed since.
func ReplaceDir(t testing.TB, path, other string) (requireUntouched func()) {
	t.Helper()
	require.NoError(t, os.Rename(path, filepath.Join(t.TempDir(), "hidden")))
	require.NoError(t, os.Rename(other, path))
	before := checksums(t, path)
	return func() {
		t.Helper()
		require.Equal(t, before, checksums(t, path), "the node has changed another's directory")
	}
}

// checksums has an entry for each file and directory below dir.
func checksums(t testing.TB, dir string) map[string][sha256.Size]byte {
	all := make(map[string][sha256.Size]byte)
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !entry.IsDir() {
			content, err = os.ReadFile(path)
		}
		all[path] = sha256.Sum256(content)
		return err
	}))
	return all
}
