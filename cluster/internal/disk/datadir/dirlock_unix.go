//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package datadir

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// lockDir locks the file at path until it is closed or the process ends. It does not wait: if the
// lock is held, it returns an error.
func lockDir(path string) (*os.File, error) {
	return lock(path, os.O_CREATE|os.O_RDWR, unix.LOCK_EX, "another process has it open: stop that, or give this node a directory of its own")
}

// lockToRead is lockDir for those who only read: they keep out the node, and not each other.
func lockToRead(path string) (*os.File, error) {
	return lock(path, os.O_RDONLY, unix.LOCK_SH, "its node runs: ask that (--endpoints HOST:PORT), or stop it if the majority is lost for good")
}

func lock(path string, flag, kind int, held string) (*os.File, error) {
	file, err := os.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), kind|unix.LOCK_NB); err != nil {
		file.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, errors.New(held)
		}
		return nil, fmt.Errorf("lock: %w", err)
	}
	return file, nil
}
