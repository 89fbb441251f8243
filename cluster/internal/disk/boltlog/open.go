package boltlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

const (
	fileName = "log.db"
	// lockWait is short because the caller has locked the data directory, so no node is about to
	// release the file.
	lockWait = time.Second
)

func damagedf(format string, args ...any) error {
	return fmt.Errorf("%w: %s: %s", raftlog.ErrDamaged, fileName, fmt.Sprintf(format, args...))
}

// Exists reports whether dir has this kind of log, intact or not.
func Exists(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, fileName))
	return err == nil
}

// Create creates an empty log with the given owner in dir, which must not exist. It is atomic:
// after a crash, dir is either complete or absent.
func Create(dir string, owner raftlog.Owner) error {
	building := filepath.Clean(dir) + datadir.TemporarySuffix
	if err := errors.Join(os.RemoveAll(building), os.Mkdir(building, 0o700)); err != nil {
		return err
	}
	store, _, err := openStore(building, false)
	if err != nil {
		return err
	}
	err = store.StoreLog(boundsRecord(owner, 1, 0, 0))
	if err := errors.Join(err, store.Close(), raftlog.SyncDir(building)); err != nil {
		return err
	}
	if err := os.Rename(building, dir); err != nil {
		return err
	}
	return raftlog.SyncDir(filepath.Dir(building))
}

// Open verifies and opens the log in dir, which must have the given owner. If anything is corrupt
// or missing, it returns raftlog.ErrDamaged and changes nothing.
func Open(dir string, owner raftlog.Owner) (*Log, error) {
	l, err := Read(dir, owner)
	if err := errors.Join(err, l.Close()); err != nil {
		return nil, err
	}
	// BoltStore commits a transaction when it opens a file for writing. That also makes the last
	// one durable, if its process died before the fsync.
	err = l.guard(func() (err error) {
		l.store, l.file, err = openStore(dir, false)
		return err
	})
	if err != nil {
		return nil, err
	}
	err = l.measure()
	if err == nil && l.storedFirst > 1 {
		err = l.eraseBefore(l.storedFirst) // what Reclaim has left; Read has just loaded its pages
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	l.room.startSize = l.room.size.Load()
	l.room.capacity.Store(math.MaxInt64)
	return l, nil
}

// Read opens the log in dir read-only. After an error, the log has the entries that were verified
// before it, which might be none. The caller must close the log even then.
func Read(dir string, owner raftlog.Owner) (*Log, error) {
	l := &Log{owner: owner, progress: func() {}}
	return l, l.guard(func() (err error) {
		//fault:bolt-trusts-pages skip
		if err := checkPages(filepath.Join(dir, fileName)); err != nil {
			return err
		}
		if l.store, l.file, err = openStore(dir, true); err != nil {
			return err
		}
		return l.verify()
	})
}

func openStore(dir string, readOnly bool) (store *raftboltdb.BoltStore, file *os.File, err error) {
	store, err = raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, fileName), BoltOptions: &bbolt.Options{
		Timeout:  lockWait,
		ReadOnly: readOnly,
		PageSize: pageSize,
		// After a compaction, the freelist would add hundreds of kilobytes to every append.
		NoFreelistSync: true,
		FreelistType:   bbolt.FreelistMapType,
		// bbolt would extend the file with a hole, which passes for allocated space; see Log.grow.
		NoGrowSync: true,
		OpenFile: func(path string, flag int, mode os.FileMode) (_ *os.File, err error) {
			file, err = os.OpenFile(path, flag, mode)
			return file, err
		},
	}})
	if errors.Is(err, berrors.ErrTimeout) {
		return nil, nil, fmt.Errorf("%s is locked: stop the program that has opened it", fileName)
	}
	return store, file, err
}

// verify reads all entries, and extends the log's bounds over the valid ones.
func (l *Log) verify() error {
	var entry raft.Log
	endTerm, err := l.read(boundsIndex, &entry)
	if err != nil || len(entry.Data) != boundsSize {
		return damagedf("it belongs to another data directory, or its first record is corrupt")
	}
	first := binary.LittleEndian.Uint64(entry.Data)
	end := binary.LittleEndian.Uint64(entry.Data[8:])
	l.storedFirst = first
	last, err := l.store.LastIndex()
	if err != nil {
		return err
	}
	//fault:bolt-ignores-bounds skip
	last = max(last, end)
	for index := first; index <= last; index++ {
		previousTerm, err := l.read(index, &entry)
		if err != nil {
			return err
		}
		//fault:bolt-accepts-replaced-entry false
		if index > first && previousTerm != l.lastTerm {
			return damagedf("entry %d follows term %d, want %d", index, l.lastTerm, previousTerm)
		}
		if index == end && entry.Term != endTerm {
			return damagedf("entry %d has term %d, want %d", index, entry.Term, endTerm)
		}
		l.first = first
		l.last = index
		l.lastTerm = entry.Term
	}
	return nil
}

// guard runs calls of bbolt, and reports a panic, or a fault in its memory map, as damage. bbolt
// might still hold its mutexes then, so it is never called again, not even to close the file.
func (l *Log) guard(call func() error) (err error) {
	if earlier := l.panicked.Load(); earlier != nil {
		return *earlier
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = damagedf("%v", p)
			l.panicked.Store(new(err))
		}
	}()
	return call()
}
