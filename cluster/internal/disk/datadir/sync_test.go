//go:build unix

package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A file is replaced only by a durable one. If the new file accepts writes but fails to fsync, like
// /dev/null, the write fails and the old file stays.
func TestWriteDurablySyncsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "identity.json")
	if err := writeDurably(path, []byte("old"), nil); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(os.DevNull, path+TemporarySuffix); err != nil {
		t.Fatal(err)
	}
	if err := writeDurably(path, []byte("new"), nil); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("what cannot be flushed: %v", err)
	}
	if now, err := os.ReadFile(path); err != nil || string(now) != "old" {
		t.Errorf("%q, %v", now, err)
	}
	if _, err := os.Lstat(path + TemporarySuffix); errors.Is(err, fs.ErrNotExist) {
		t.Error("it was renamed")
	}
}

// The directory is fsynced too, or a power failure could bring back the old file. If that fails,
// the write fails.
func TestWriteDurablySyncsDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	err := writeDurably(filepath.Join(dir, "identity.json"), []byte("new"), func(step string) error {
		if step == "sync directory" {
			return os.Rename(dir, dir+"-elsewhere")
		}
		return nil
	})
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a directory that cannot be flushed: %v", err)
	}
}
