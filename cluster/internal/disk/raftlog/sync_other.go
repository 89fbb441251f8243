//go:build !linux

package raftlog

import "os"

// Allocate sets the size of file.
func Allocate(file *os.File, size int64) error { return file.Truncate(size) }

func syncData(file *os.File) error { return file.Sync() }
