//go:build !linux && !darwin

package datadir

// DiskSpace returns zeros, because disk space is unknown on this platform.
func DiskSpace(string) (free, total int64, err error) { return 0, 0, nil }
