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

// A file is replaced only by one that is on the disk. If the new file accepts writes but cannot be
// flushed, like /dev/null, that is an error, and the old file stays.
func TestWriteDurablyFlushes(t *testing.T) {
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

// The new name is flushed too; otherwise a power cut could bring back the old file. If the
// directory cannot be flushed, that is an error.
func TestWriteDurablyFlushesTheName(t *testing.T) {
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
