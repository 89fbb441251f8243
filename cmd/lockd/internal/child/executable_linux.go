package child

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Privileged returns "set-uid", "set-gid" or "privileged by file capabilities" if an executable
// runs with different privileges than this user's, and "" otherwise. The kernel clears the
// parent-death signal of such a program, and might not let this user kill it.
func Privileged(path string) string { return privileged(path, os.Geteuid(), os.Getegid()) }

func privileged(path string, uid, gid int) string {
	var stat unix.Stat_t
	if unix.Stat(path, &stat) != nil || uid == 0 || ignoresPrivileges(path) {
		return ""
	}
	if stat.Mode&unix.S_ISUID != 0 && int(stat.Uid) != uid {
		return "set-uid"
	}
	if stat.Mode&unix.S_ISGID != 0 && stat.Mode&unix.S_IXGRP != 0 && int(stat.Gid) != gid {
		return "set-gid"
	}
	if _, err := unix.Getxattr(path, "security.capability", nil); err == nil {
		return "privileged by file capabilities"
	}
	return ""
}

// ignoresPrivileges reports whether the kernel ignores an executable's set-uid bit and
// capabilities, because of a nosuid mount or no_new_privs.
func ignoresPrivileges(path string) bool {
	var fs unix.Statfs_t
	if unix.Statfs(path, &fs) == nil && fs.Flags&unix.ST_NOSUID != 0 {
		return true
	}
	none, err := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0)
	return err == nil && none == 1
}

// The limits of execve (fs/exec.c): each string has at most 32 pages; all together, with a
// pointer each, at most a quarter of the stack, but at least 128 KiB and at most 6 MiB.
const (
	stringPages = 32
	allMin      = 128 << 10
	allMax      = 6 << 20
	pointerSize = 8
	// interpreterRoom allows for the arguments that a shebang line adds.
	interpreterRoom = 4 << 10
)

// Check returns an error if a command's arguments and environment are too large for execve, so that
// this is known before a lock is acquired.
func Check(path string, args, environment []string) error {
	all := 2*len(path) + interpreterRoom
	for _, strings := range [][]string{args, environment} {
		for _, s := range strings {
			if most := stringPages*os.Getpagesize() - 1; len(s) > most {
				return fmt.Errorf("%s: %.20q... is %d bytes long; the system allows at most %d for an argument or variable: %w",
					path, s, len(s), most, unix.E2BIG)
			}
			all += len(s) + 1 + pointerSize
		}
	}
	most := allMax
	var stack unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_STACK, &stack) == nil {
		most = int(min(max(stack.Cur/4, allMin), allMax))
	}
	if all > most {
		return fmt.Errorf("%s: its arguments and environment total %d bytes; the system allows at most %d: %w",
			path, all, most, unix.E2BIG)
	}
	return nil
}
