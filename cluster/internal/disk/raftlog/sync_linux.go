package raftlog

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Allocate sets the size of file and, if the file system supports it, preallocates its blocks, so
// that a full disk is detected here instead of during an append.
func Allocate(file *os.File, size int64) error {
	for {
		err := unix.Fallocate(int(file.Fd()), 0, 0, size)
		switch {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOSYS):
			return file.Truncate(size)
		default:
			return err
		}
	}
}

// syncData makes a file's contents durable, but not its modification time.
func syncData(file *os.File) error {
	for {
		if err := unix.Fdatasync(int(file.Fd())); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
