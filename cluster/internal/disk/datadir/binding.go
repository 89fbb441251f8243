package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// A binding ties a path to the directory that it led to when it was opened. A mount, a rename or a
// changed link can make it lead to another, for example to the real volume of a node that started
// before that was mounted. A snapshot of this node would ruin it.
//
// Open files are not affected, but Raft creates and lists its snapshots by path. So every use of a
// path in a running node follows a check.
type binding struct {
	dir    string
	opened fs.FileInfo
	handle *os.File // keeps a later directory from getting the same inode
}

// bind opens dir. The caller must close the handle.
func bind(dir string, open func(string) (*os.File, error)) (binding, error) {
	handle, err := open(dir)
	if err != nil {
		return binding{}, err
	}
	opened, err := handle.Stat()
	if err != nil {
		return binding{}, errors.Join(err, handle.Close())
	}
	return binding{dir: dir, opened: opened, handle: handle}, nil
}

// CheckDir returns an error unless the path still leads to the directory that was opened. The error
// matches fs.ErrNotExist if it leads nowhere.
func (b binding) CheckDir() error {
	found, err := os.Stat(b.dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the data directory was removed while the node was running (%w): "+
			"mount it again if it still exists, and restart the node", err)
	case err != nil:
		return fmt.Errorf("data directory: %w", err)
	case !os.SameFile(b.opened, found):
		return fmt.Errorf("the data directory %s is not the one that the node opened, as after a late mount, "+
			"and the node writes nothing there: make the path lead to the right data, and restart the node", b.dir)
	}
	return nil
}
