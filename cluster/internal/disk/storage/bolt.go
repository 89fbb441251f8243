package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// keyHardState is the only key in raft.db. raft-boltdb writes each key in its own transaction, so
// the term and the vote share one.
const keyHardState = "lockd.hard_state" // the value is a record; see vote_file.go

// boltFsyncs is the number of fsyncs in a bbolt transaction: to grow the file, for the data pages,
// and for the meta page.
const boltFsyncs = 3

// readBolt reads the hard state from raft.db. valid is false if the file is missing or corrupt; an
// error means that it cannot be read right now. bbolt checksums only its two meta pages, and panics
// on many other kinds of corruption. In read-only mode it panics in this goroutine, which recovers.
func readBolt(path string, owner raftlog.Owner) (b numberedHardState, valid bool, err error) {
	defer func() {
		if recover() != nil {
			valid = false
		}
	}()
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() == 0 {
		return b, false, nil // bbolt would try to initialize it, and fail like a bad disk
	}
	db, err := openBolt(path, true)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return b, false, nil
	case errors.Is(err, berrors.ErrTimeout), errors.As(err, new(*fs.PathError)), errors.As(err, new(syscall.Errno)):
		return b, false, err
	case err != nil:
		return b, false, nil
	}
	defer db.Close()
	record, err := db.Get([]byte(keyHardState))
	if err != nil {
		return b, false, nil
	}
	b, valid = decodeHardState(record, owner)
	return b, valid, nil
}

// recreateBolt replaces raft.db with a new file that contains record, and opens it, so that bbolt
// never writes to a file that might be corrupt.
func recreateBolt(path string, record []byte) (_ *raftboltdb.BoltStore, err error) {
	temporary := path + datadir.TemporarySuffix
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = os.Remove(temporary)
		}
	}()
	db, err := openBolt(temporary, false)
	if err != nil {
		return nil, err
	}
	err = db.Set([]byte(keyHardState), record)
	if err := errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	if err := os.Rename(temporary, path); err != nil {
		return nil, err
	}
	if err := raftlog.SyncDir(filepath.Dir(path)); err != nil {
		return nil, err
	}
	return openBolt(path, false)
}

func openBolt(path string, readOnly bool) (*raftboltdb.BoltStore, error) {
	db, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{
		Timeout:  boltLockWait,
		ReadOnly: readOnly,
		// Syncing the freelist would add a page to every commit.
		NoFreelistSync: true,
		FreelistType:   bbolt.FreelistMapType,
	}})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", datadir.StoreFile, err)
	}
	return db, nil
}
