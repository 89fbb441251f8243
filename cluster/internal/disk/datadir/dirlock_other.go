//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd)

package datadir

import "os"

// lockDir only opens the file: this system has no flock. The lock that bbolt takes on raft.db must suffice. It does not keep
// out a process that starts at the same moment, since each start replaces that file.
func lockDir(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
}

// lockToRead does not notice a node that runs.
func lockToRead(path string) (*os.File, error) { return os.Open(path) }
