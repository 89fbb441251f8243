package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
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

// A boltMirror is raft.db, a raft-boltdb file that trails the vote file; see voteStore. It is
// written in the background, so that no vote waits for its fsyncs.
type boltMirror struct {
	path  string
	valid bool                  // read has found a record
	db    *raftboltdb.BoltStore // nil before reset
	// guard runs a background write, and stops the storage if that fails or hangs.
	guard  func(write func() error) error
	writer sync.WaitGroup

	mu      sync.Mutex // guards the fields below; never held across I/O
	pending []byte     // the record to write next
	writing bool       // the writer is running, or has failed
}

// read returns the stored hard state, and sets valid. Call it before reset.
func (m *boltMirror) read(owner raftlog.Owner) (stored numberedHardState, err error) {
	stored, m.valid, err = readBolt(m.path, owner)
	return stored, err
}

// reset durably replaces the contents with record, and opens the file for enqueue.
func (m *boltMirror) reset(record []byte) (err error) {
	m.db, err = recreateBolt(m.path, record)
	if errors.Is(err, syscall.ENOSPC) && m.valid { // the old file has free pages
		if m.db, err = openBolt(m.path, false); err == nil {
			err = m.db.Set([]byte(keyHardState), record)
		}
	}
	return err
}

// enqueue schedules a write of record, which replaces any that is still pending.
func (m *boltMirror) enqueue(record []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pending = record
	if !m.writing {
		m.writing = true
		m.writer.Go(m.writePending)
	}
}

// writePending writes until no record is pending. After an error the storage has stopped, and
// nothing more is written.
func (m *boltMirror) writePending() {
	for {
		m.mu.Lock()
		record := m.pending
		m.pending, m.writing = nil, record != nil
		m.mu.Unlock()
		if record == nil || m.guard(func() error { return m.db.Set([]byte(keyHardState), record) }) != nil {
			return
		}
	}
}

func (m *boltMirror) close() error {
	m.writer.Wait()
	if m.db == nil {
		return nil
	}
	return m.db.Close()
}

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
