//go:build !linux && !darwin

package datadir

// DiskSpace is not known on this system: both are 0.
func DiskSpace(string) (free, total int64, err error) { return 0, 0, nil }
