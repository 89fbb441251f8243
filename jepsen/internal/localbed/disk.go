//go:build linux

package localbed

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/test/kit/volume"
)

// fullMax bounds how long the disk stays full.
const fullMax = time.Second

// MountDisk mounts a small ext4 image or tmpfs in the empty directory at, and returns its path. It
// needs root.
func MountDisk(at string, ext4 bool) (dir string, unmount func() error, err error) {
	if !ext4 {
		unmount, err = volume.MountTmpfs(at, 4<<20)
		return at, unmount, err
	}
	v, err := volume.New(at, 12<<20)
	if err != nil {
		return "", nil, err
	}
	return v.Dir, v.Unmount, nil
}

// fill fills the disk for a while.
func (t *Trial) fill(int) error {
	if t.fullUntil != 0 {
		return nil
	}
	from := t.now()
	file, err := os.Create(t.filling())
	if err == nil {
		for block := make([]byte, 64<<10); err == nil; {
			_, err = file.Write(block)
		}
		err = cmp.Or(file.Close(), err)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("fill the disk: %w", err)
	}
	t.fullUntil = t.now() + t.random.Int64N(int64(fullMax))
	t.note(FullDisk, "", from, t.fullUntil)
	return nil
}

// filling is the file that fills the disk.
func (t *Trial) filling() string { return filepath.Join(t.Locks, "filling") }

// endFull frees the disk space once fullUntil has passed.
func (t *Trial) endFull(now int64) error {
	if t.fullUntil == 0 || now < t.fullUntil {
		return nil
	}
	t.fullUntil = 0
	return os.RemoveAll(t.filling())
}
