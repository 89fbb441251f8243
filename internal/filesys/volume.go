//go:build linux || darwin

package filesys

import "golang.org/x/sys/unix"

// VolumeOf describes the file system that contains a path.
func VolumeOf(path string) (Volume, error) {
	var s unix.Statfs_t
	if err := uninterrupted(func() error { return unix.Statfs(path, &s) }); err != nil {
		return Volume{}, pathError("statfs", path, err)
	}
	return volumeOf(&s), nil
}
