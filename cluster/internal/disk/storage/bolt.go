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
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// keyBallot is the only setting in raft.db. raft-boltdb writes each in a transaction of its own, so term and vote are one.
const keyBallot = "lockd.ballot" // a record: see vote_file.go

// boltFsyncs is how many fsyncs a transaction of bbolt has: of a file that grows, of its pages, and of the page that refers to them.
const boltFsyncs = 3

// readBolt reads the ballot in raft.db. sound is false if the file is missing or damaged; an error means that it could not be read
// now. bbolt has checksums only on its first two pages, and panics on much other damage. Opened read-only, it does so in this
// goroutine, which recovers.
func readBolt(path string, mark raftlog.Owner) (b numberedBallot, sound bool, err error) {
	defer func() {
		if recover() != nil {
			sound = false
		}
	}()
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
	record, err := db.Get([]byte(keyBallot))
	if err != nil {
		return b, false, nil
	}
	b, sound = decodeBallot(record, mark)
	return b, sound, nil
}

// renewBolt replaces raft.db by a new file with the record, and opens that: bbolt never writes to what may be damaged.
func renewBolt(path string, record []byte) (_ *raftboltdb.BoltStore, err error) {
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
	err = db.Set([]byte(keyBallot), record)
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
		// A synced free list would be one more page to write with each commit.
		NoFreelistSync: true,
		FreelistType:   bbolt.FreelistMapType,
	}})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", datadir.StoreFile, err)
	}
	return db, nil
}
