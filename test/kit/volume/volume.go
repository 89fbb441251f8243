// Package volume provides disks that can fill up, slow down, lose power and be restored from a
// copy. It needs Linux, root and e2fsprogs, and modifies only what it creates.
package volume

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A Volume is an ext4 image that is mounted with a long commit interval, so that during a test the
// image contains only fsynced data.
type Volume struct {
	Dir string // the mount point

	image  string
	copies int

	mu      sync.Mutex // guards the field below; held while the volume is frozen
	mounted bool
}

// New creates and mounts a volume of size bytes under the directory at. The image is sparse.
// The caller must call Unmount before it removes that directory.
func New(at string, size int64) (*Volume, error) {
	v := &Volume{image: filepath.Join(at, "image"), Dir: filepath.Join(at, "disk")}
	if err := errors.Join(os.MkdirAll(v.Dir, 0o755), os.WriteFile(v.image, nil, 0o600)); err != nil {
		return nil, err
	}
	// No blocks are reserved for root, so statfs reports the space that a test can really use.
	if err := errors.Join(os.Truncate(v.image, size), run("mkfs.ext4", "-q", "-m", "0", v.image)); err != nil {
		return nil, err
	}
	return v, v.mount()
}

func (v *Volume) mount() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	err := run("mount", "-o", "loop,commit=600", v.image, v.Dir)
	v.mounted = err == nil
	return err
}

// unmountAttempts covers the time that the threads of a killed process need to close its files.
const unmountAttempts = 50

// Unmount unmounts the volume, which must be neither frozen nor in use. It is idempotent.
func (v *Volume) Unmount() (err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := 0; v.mounted && i < unmountAttempts; i++ {
		if err = run("umount", v.Dir); err == nil {
			v.mounted = false
		} else {
			time.Sleep(100 * time.Millisecond)
		}
	}
	return err
}

// Sync writes all unsynced data to the image.
func (v *Volume) Sync() error { return run("sync", "-f", v.Dir) }

// Snapshot copies the image, which excludes unsynced writes, and returns the path of the copy.
func (v *Volume) Snapshot() (copied string, err error) {
	v.copies++
	copied = v.image + "." + strconv.Itoa(v.copies)
	return copied, run("cp", "--sparse=always", v.image, copied)
}

// Restore reverts the volume to a snapshot, and consumes it. The volume must not be in use.
func (v *Volume) Restore(copied string) error {
	if err := v.Unmount(); err != nil {
		return err
	}
	if err := os.Remove(v.image); err != nil {
		return err
	}
	v.image = copied
	return v.mount()
}

// MountTmpfs mounts a tmpfs of size bytes on dir, until unmount is called. It can be far smaller
// than a Volume, but its only fault is that it fills up.
func MountTmpfs(dir string, size int64) (unmount func() error, err error) {
	if err := run("mount", "-t", "tmpfs", "-o", fmt.Sprint("mode=700,size=", size), "tmpfs", dir); err != nil {
		return nil, err
	}
	// A child has copies of this process's descriptors until it execs.
	return func() error { return run("umount", "--lazy", dir) }, nil
}

func run(args ...string) error {
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
