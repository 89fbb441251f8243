//go:build linux

package testbed

import (
	"fmt"
	"os"
	"path/filepath"
)

// A disk holds a node's data directory. Its methods are those of volume.Volume.
type disk interface {
	Sync() error
	Snapshot() (copied string, err error)
	Restore(copied string) error
	Unmount() error
}

// A directory is a disk that needs no root. Its snapshots include unsynced writes, so it cannot
// simulate a power failure.
type directory struct {
	path   string // its parent contains only this disk and its snapshots
	copies int
}

func (d *directory) Sync() error { return nil }

func (d *directory) Snapshot() (copied string, err error) {
	d.copies++
	copied = fmt.Sprint(d.path, ".", d.copies)
	return copied, os.CopyFS(copied, os.DirFS(d.path))
}

func (d *directory) Restore(copied string) error {
	if err := os.RemoveAll(d.path); err != nil {
		return err
	}
	return os.Rename(copied, d.path)
}

func (d *directory) Unmount() error { return os.RemoveAll(filepath.Dir(d.path)) }
