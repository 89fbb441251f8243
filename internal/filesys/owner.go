//go:build unix

package filesys

import (
	"os"
	"syscall"
)

// Chown gives a file a user and a group; -1 keeps either. It makes no system call if nothing would
// change, because systemd's SystemCallFilter=~@privileged kills a process even for such a call.
func Chown(file *os.File, user, group int) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	now := info.Sys().(*syscall.Stat_t)
	if (user == -1 || user == int(now.Uid)) && (group == -1 || group == int(now.Gid)) {
		return nil
	}
	return file.Chown(user, group)
}
