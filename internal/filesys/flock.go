//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package filesys

import (
	"os"

	"golang.org/x/sys/unix"
)

// Flock calls flock(2) with an operation such as unix.LOCK_EX|unix.LOCK_NB.
func Flock(file *os.File, how int) error {
	return uninterrupted(func() error { return unix.Flock(int(file.Fd()), how) })
}
