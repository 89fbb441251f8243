//go:build linux

package rig

import (
	"os"
	"path/filepath"
	"strconv"
	"sync"
)

// A volume is an ext4 image that is mounted with a long commit interval, so that during a test the
// image contains only fsynced data.
type volume struct {
	image, dir string
	copies     int

	mu      sync.Mutex // guards the field below; held while the volume is frozen
	mounted bool
}

const volumeSize = "160M" // a few log segments, plus snapshots

func newVolume(at string) (*volume, error) {
	d := &volume{image: filepath.Join(at, "image"), dir: filepath.Join(at, "disk")}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return nil, err
	}
	err := commands([]string{"truncate", "-s", volumeSize, d.image}, []string{"mkfs.ext4", "-q", d.image})
	if err != nil {
		return nil, err
	}
	return d, d.mount()
}

// data returns the node's data directory on the volume.
func (d *volume) data() string { return filepath.Join(d.dir, "data") }

func (d *volume) mount() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := command("mount", "-o", "loop,commit=600", d.image, d.dir)
	d.mounted = err == nil
	return err
}

func (d *volume) unmount() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.mounted {
		return nil
	}
	d.mounted = false
	return command("umount", d.dir)
}

// snapshot copies the image, which excludes unsynced writes.
func (d *volume) snapshot() (copied string, err error) {
	d.copies++
	copied = d.image + "." + strconv.Itoa(d.copies)
	return copied, command("cp", "--sparse=always", d.image, copied)
}

// restore reverts the disk to a copy. The disk must not be in use.
func (d *volume) restore(copied string) error {
	if err := d.unmount(); err != nil {
		return err
	}
	if err := os.Remove(d.image); err != nil {
		return err
	}
	d.image = copied
	return d.mount()
}

// discard removes a copy that is no longer needed.
func (d *volume) discard(copied string) error { return os.Remove(copied) }
