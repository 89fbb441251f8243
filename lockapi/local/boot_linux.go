package local

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/filesys"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const bootIDPath = "/proc/sys/kernel/random/boot_id"

// thisBoot identifies the host's boot. LXC and systemd-nspawn mount an ID of their own over the
// kernel's, and systemd's ProcSubset=pid hides it. Such a process cannot recognize a reboot, so it
// may only use a directory that does not survive one.
func thisBoot(dir string) (bootID, error) {
	id, err := os.ReadFile(bootIDPath)
	why := "this process cannot detect because it cannot read " + bootIDPath + ", as under systemd's ProcSubset=pid"
	switch {
	case err == nil:
		if source, err := filesys.VolumeOf(bootIDPath); err != nil || source.Magic == unix.PROC_SUPER_MAGIC {
			return sha256.Sum256(id), err
		}
		why = "this container cannot detect because it has its own boot ID"
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission):
		return bootID{}, err
	}
	locks, err := filesys.VolumeOf(dir)
	if err == nil && locks.Magic != unix.TMPFS_MAGIC && locks.Magic != unix.RAMFS_MAGIC {
		err = fmt.Errorf("%w: %s survives a reboot, which %s: choose a directory on a tmpfs, such as /run",
			backend.ErrInvalid, dir, why)
	}
	return bootID{}, err
}

// bootClockOffset returns how far this process's time namespace sets CLOCK_BOOTTIME ahead of the
// host's. The kernel fixes that before the first process enters the namespace.
func bootClockOffset() (time.Duration, error) {
	const path = "/proc/self/timens_offsets"
	if _, err := os.Stat("/proc/self/ns"); err != nil {
		return 0, fmt.Errorf("%w: this process cannot read its clock's offset: mount /proc for its own PID namespace: %w",
			backend.ErrInvalid, err)
	}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) { // a kernel without time namespaces
		return 0, nil
	}
	own, ownErr := os.Readlink("/proc/self/ns/time")
	described, describedErr := os.Readlink("/proc/self/ns/time_for_children")
	if err := errors.Join(err, ownErr, describedErr); err != nil {
		return 0, err
	}
	if own != described {
		return 0, fmt.Errorf("%w: this process has created a time namespace, which hides the offset of its own clock: "+
			"open the directory first, or in a child", backend.ErrInvalid)
	}
	for line := range strings.Lines(string(text)) {
		var seconds, nanoseconds time.Duration
		if n, _ := fmt.Sscanf(line, "boottime %d %d", &seconds, &nanoseconds); n == 2 {
			return seconds*time.Second + nanoseconds, nil
		}
	}
	return 0, fmt.Errorf("%w: %s does not give the offset of this process's clock: use the host's time namespace",
		backend.ErrInvalid, path)
}
