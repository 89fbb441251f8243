//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package datadir

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/filesys"
)

// lockDir locks the file at path until it is closed or the process exits. It fails immediately if
// the lock is held.
func lockDir(path string) (*os.File, error) {
	return lock(path, os.O_CREATE|os.O_RDWR, unix.LOCK_EX, ErrInUse)
}

// cleanerTimeout is how long systemd-tmpfiles might keep a directory locked while it cleans it.
const cleanerTimeout = time.Second

// lockDirItself is lockDir for a directory. It does not replace the lock file, because on NFS a
// directory's lock excludes no other host.
func lockDirItself(dir string) (file *os.File, err error) {
	for waited := time.Duration(0); ; waited += descriptorPause {
		file, err = lock(dir, os.O_RDONLY, unix.LOCK_EX, ErrInUse)
		if !errors.Is(err, ErrInUse) || waited >= cleanerTimeout {
			return file, err
		}
		time.Sleep(descriptorPause)
	}
}

// lockToRead is lockDir for readers, which exclude the node but not each other.
func lockToRead(path string) (*os.File, error) {
	return lock(path, os.O_RDONLY, unix.LOCK_SH,
		errors.New("its node is running: query the node (--endpoints HOST:PORT), "+
			"or stop it if quorum is permanently lost"))
}

func lock(path string, flag, kind int, held error) (*os.File, error) {
	file, err := os.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}
	if err := filesys.Flock(file, kind|unix.LOCK_NB); err != nil {
		file.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, held
		}
		return nil, fmt.Errorf("lock: %w", err)
	}
	return file, nil
}

// CheckOwner returns an error if path exists and belongs to another user, who could have prepared
// it in a shared directory.
func CheckOwner(path string) error {
	var info unix.Stat_t
	if unix.Lstat(path, &info) == nil && int(info.Uid) != os.Getuid() {
		return fmt.Errorf("%s belongs to another user", path)
	}
	return nil
}
