package filesys

import (
	"os"

	"golang.org/x/sys/unix"
)

func preallocate(file *os.File, size int64) error { return unix.Fallocate(int(file.Fd()), 0, 0, size) }

// SyncData makes a file's contents durable, but not its modification time.
func SyncData(file *os.File) error {
	return uninterrupted(func() error { return unix.Fdatasync(int(file.Fd())) })
}

// volumeOf counts blocks in Frsize. Bsize is the best size for a write, which on virtiofs is 256
// blocks.
func volumeOf(s *unix.Statfs_t) Volume {
	block := int64(s.Frsize)
	return Volume{Free: int64(s.Bavail) * block, Total: int64(s.Blocks) * block, Magic: uint32(s.Type)}
}
