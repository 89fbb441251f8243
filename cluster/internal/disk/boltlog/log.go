package boltlog

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

var errClosed = errors.New("the log is closed")

// A Log is a raft.LogStore with contiguous indexes. It is safe for concurrent use.
type Log struct {
	owner    raftlog.Owner
	progress func()                // see Watch
	panicked atomic.Pointer[error] // see guard

	writeMu     sync.Mutex // serializes writes, and guards the next fields; acquired before mu
	file        *os.File   // store's own, which it closes
	room        room
	storedFirst uint64 // the first index in the stored bounds
	lastTerm    uint64 // the last entry's term, or 0
	failed      error  // a transaction failed, so the state of the disk is unknown

	mu    sync.RWMutex // guards the fields below; never held during a write
	first uint64       // 0 if the log is empty
	dead  []span       // deleted entries that are still in store, in order, and all before the log

	// Changing the fields below takes both mutexes.
	store   *raftboltdb.BoltStore // nil if closed
	last    uint64                // 0 if the log is empty
	pending []*raft.Log           // the last records, which are not in store yet
}

// Watch registers f to be called before each transaction, including those that an append waits for.
// Call it before the first write.
func (l *Log) Watch(f func()) { l.progress = f }

// IsMonotonic implements raft.MonotonicLogStore. Raft then empties the log when it installs a
// snapshot, so a gap is always damage.
func (l *Log) IsMonotonic() bool { return true }

// FirstIndex returns the index of the first entry, or 0 if the log is empty.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.first, nil
}

// LastIndex returns the index of the last entry, or 0 if the log is empty.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.last, nil
}

// GetLog reads an entry and verifies its checksum. It returns raft.ErrLogNotFound if the log has no
// entry with that index.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.store == nil {
		return errClosed
	}
	if index == 0 || index < l.first || index > l.last {
		return raft.ErrLogNotFound
	}
	_, err := l.read(index, entry)
	return err
}

// read reads an entry that must exist.
func (l *Log) read(index uint64, entry *raft.Log) (previousTerm uint64, err error) {
	var record raft.Log // decoding into entry would overwrite the Data that it shares
	if len(l.pending) > 0 && index >= l.pending[0].Index {
		record = *l.pending[index-l.pending[0].Index]
	} else if err := l.guard(func() error { return l.store.GetLog(index, &record) }); err != nil {
		return 0, damagedf("entry %d: %v", index, err)
	}
	previousTerm, valid := unseal(&record, l.owner)
	if !valid || record.Index != index {
		return 0, damagedf("entry %d failed verification", index)
	}
	*entry = record
	return previousTerm, nil
}

// StoreLog appends one entry; see StoreLogs.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries, which must continue the log; an empty log can start at any index. On
// success they are durable. If the write fails, they might be present when the log is reopened, and
// all writes fail until then. The exception is raftlog.ErrFull: the log is unchanged.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	if err := l.Append(entries); err != nil {
		return err
	}
	return l.Sync()
}

// Append makes entries readable, and leaves their whole transaction to Sync, because a power
// failure during a transaction without fsyncs could corrupt the file. It retains their Data.
func (l *Log) Append(entries []*raft.Log) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.flush(); err != nil || len(entries) == 0 {
		return err
	}
	records := make([]*raft.Log, len(entries))
	last := l.last
	term := l.lastTerm
	for i, entry := range entries {
		if entry.Index == 0 || last > 0 && entry.Index != last+1 {
			return fmt.Errorf("append to the log: got entry %d, want %d", entry.Index, last+1)
		}
		records[i] = seal(*entry, l.owner, term)
		last = entry.Index
		term = entry.Term
	}
	//fault:bolt-revives-deleted-entries false
	if entries[0].Index < l.storedFirst { // the log was emptied, and restarts before its former end
		if err := l.eraseFrom(entries[0].Index); err != nil {
			return err
		}
	}
	if err := l.admit(records); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first == 0 {
		l.first = entries[0].Index
	}
	l.last = last
	l.lastTerm = term
	l.pending = records
	return nil
}

// Sync makes the entries of Append durable. After an error, all writes fail.
func (l *Log) Sync() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	//fault:bolt-ack-before-commit return
	return l.flush()
}

// flush commits the pending records. Even without any, it fails if the log cannot be written.
func (l *Log) flush() error {
	if l.store == nil {
		return errClosed
	}
	if l.failed != nil || len(l.pending) == 0 {
		return l.failed
	}
	first, _ := l.FirstIndex()
	if err := l.write(first, l.pending); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = nil
	return nil
}

// write commits the log's bounds, along with any records.
func (l *Log) write(first uint64, records []*raft.Log) error {
	l.storedFirst = first
	records = append([]*raft.Log{boundsRecord(l.owner, first, l.last, l.lastTerm)}, records...)
	return l.commit(func() error { return l.store.StoreLogs(records) })
}

// commit runs a transaction and remembers its error, because a successful fsync proves nothing
// after a failed one.
func (l *Log) commit(transaction func() error) error {
	l.progress()
	if l.failed = l.guard(transaction); l.failed == nil {
		l.failed = l.measure()
	}
	return l.failed
}

// Close closes the file. Entries that were not synced are lost.
func (l *Log) Close() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	store := l.store
	if store == nil {
		return nil
	}
	l.store = nil
	return l.guard(store.Close)
}
