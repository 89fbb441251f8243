package volume

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func setFrozen(dir *os.File, frozen bool) error {
	op := uint(0xC0045878) // FITHAW, from linux/fs.h
	if frozen {
		op = 0xC0045877 // FIFREEZE
	}
	return unix.IoctlSetInt(int(dir.Fd()), op, 0)
}

func allocate(file *os.File, offset, size int64) error {
	return unix.Fallocate(int(file.Fd()), 0, offset, size)
}

// AccessTime returns when a file on a volume was last read, or the zero time if that is unknown.
func AccessTime(path string) time.Time {
	var info unix.Stat_t
	if unix.Stat(path, &info) != nil {
		return time.Time{}
	}
	return time.Unix(info.Atim.Unix())
}
