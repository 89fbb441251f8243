// Package filesys wraps the system calls on files that package os lacks, for the Raft log and for
// local://. A wrapper repeats its call after a signal, and hides what differs between file systems.
package filesys

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// zerosMax is how many zeros Reserve writes at a time.
const zerosMax = 1 << 20

// IsFull reports whether an error means that a disk or a quota has no space left.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Allocate extends a file to size bytes, unless it is longer. If the file system can preallocate,
// a full disk is detected here instead of by a later write.
func Allocate(file *os.File, size int64) error {
	return extend(file, size, func(int64) error { return file.Truncate(size) })
}

// Reserve is like Allocate, but writes zeros if the file system cannot preallocate, as on ramfs and
// ext3. A mapped file needs that, because a write to a hole on a full disk kills the process. The
// file must have no other writer.
func Reserve(file *os.File, size int64) error {
	return extend(file, size, func(from int64) error {
		zeros := make([]byte, min(size-from, zerosMax))
		for ; from < size; from += zerosMax {
			if _, err := file.WriteAt(zeros[:min(size-from, zerosMax)], from); err != nil {
				return err
			}
		}
		return nil
	})
}

// extend preallocates a file. If that is unsupported and the file is too short, it calls fallback
// with the current size.
func extend(file *os.File, size int64, fallback func(from int64) error) error {
	err := uninterrupted(func() error { return preallocate(file, size) })
	if !errors.Is(err, errors.ErrUnsupported) {
		return pathError("allocate", file.Name(), err)
	}
	info, err := file.Stat()
	if err != nil || info.Size() >= size {
		return err
	}
	return fallback(info.Size())
}

// uninterrupted repeats a call while a signal interrupts it. SA_RESTART does not cover every file
// system: tmpfs interrupted fallocate until 2024, and FUSE can interrupt any call.
func uninterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// A Volume describes a mounted file system.
type Volume struct {
	Free  int64  // bytes available to this process
	Total int64  // bytes
	Magic uint32 // on Linux, its kind, such as unix.TMPFS_MAGIC
	Local bool   // on macOS, no other host can mount it
}
