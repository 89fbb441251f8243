package filesys

import (
	"os"

	"golang.org/x/sys/unix"
)

func preallocate(file *os.File, size int64) error {
	info, err := file.Stat()
	if err != nil || info.Size() >= size {
		return err
	}
	space := unix.Fstore_t{Flags: unix.F_ALLOCATEALL, Posmode: unix.F_PEOFPOSMODE, Length: size - info.Size()}
	if err := unix.FcntlFstore(file.Fd(), unix.F_PREALLOCATE, &space); err != nil {
		return err
	}
	return file.Truncate(size)
}

// SyncData makes a file's contents durable.
func SyncData(file *os.File) error { return file.Sync() }

func volumeOf(s *unix.Statfs_t) Volume {
	block := int64(s.Bsize)
	return Volume{Free: int64(s.Bavail) * block, Total: int64(s.Blocks) * block, Local: s.Flags&unix.MNT_LOCAL != 0}
}
