//go:build unix

package certdir

import (
	"io/fs"
	"os"
	"syscall"

	"github.com/lockd-io/lockd/internal/filesys"
)

// keepOwner gives a file the user and group of the one that it replaces. Otherwise a client could
// not read the key that root has renewed for it.
func keepOwner(file *os.File, old fs.FileInfo) error {
	owner := old.Sys().(*syscall.Stat_t)
	return filesys.Chown(file, int(owner.Uid), int(owner.Gid))
}
