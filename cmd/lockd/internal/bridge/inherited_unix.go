//go:build unix

package bridge

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// closeInherited closes the descriptors that the parent has leaked, such as a server's listener or
// a locked file. Go opens its own with FD_CLOEXEC.
func closeInherited() {
	entries, _ := os.ReadDir("/dev/fd") // without it, they stay open until the parent exits
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil || fd <= unix.Stderr {
			continue
		}
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err == nil && flags&unix.FD_CLOEXEC == 0 {
			_ = unix.Close(fd)
		}
	}
}
