//go:build !linux && !darwin

package filesys

import (
	"errors"
	"os"
)

func preallocate(*os.File, int64) error { return errors.ErrUnsupported }

// SyncData makes a file's contents durable.
func SyncData(file *os.File) error { return file.Sync() }

// VolumeOf returns the zero Volume, because file systems are unknown on this platform.
func VolumeOf(string) (Volume, error) { return Volume{}, nil }
