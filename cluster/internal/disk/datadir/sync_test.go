//go:build unix

package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A file is replaced only by a durable one. If the new file accepts writes but fails to fsync, like
// /dev/null, the write fails and the old file stays.
func TestWriteDurablySyncsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "identity.json")
	require.NoError(t, WriteDurably(path, []byte("old")))
	require.NoError(t, os.Symlink(os.DevNull, path+TemporarySuffix))
	assert.ErrorIs(t, WriteDurably(path, []byte("new")), syscall.EINVAL, "what cannot be flushed")
	if now, err := os.ReadFile(path); err != nil || string(now) != "old" {
		t.Errorf("got %q, %v; want %q", now, err, "old")
	}
	_, err := os.Lstat(path + TemporarySuffix)
	assert.ErrorIs(t, err, fs.ErrNotExist, "the temporary file")
}

// The directory is fsynced too, or a power failure could bring back the old file. If that fails,
// the write fails.
func TestWriteDurablySyncsDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	require.NoError(t, os.Mkdir(dir, 0o700))
	err := writeIdentity(dir, newRecord("n1"), func(step string) error {
		if step == "sync directory" {
			return os.Rename(dir, dir+"-elsewhere")
		}
		return nil
	})
	assert.ErrorIs(t, err, fs.ErrNotExist, "a directory that cannot be flushed")
}
