//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd)

package datadir

import "os"

// lockDir only opens the file, because this platform has no flock. bbolt's lock on raft.db has to
// suffice, although it does not exclude a process that starts at the same moment, since every start
// replaces that file.
func lockDir(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
}

// lockDirItself only opens the directory.
func lockDirItself(dir string) (*os.File, error) { return os.Open(dir) }

// lockToRead cannot detect a running node on this platform.
func lockToRead(path string) (*os.File, error) { return os.Open(path) }

// CheckOwner has nothing to check where a node cannot run.
func CheckOwner(string) error { return nil }
