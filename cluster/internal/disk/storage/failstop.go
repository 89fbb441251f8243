package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/internal/wait"
)

// A failStop wraps Raft's log store and stable store so that the first write that fails or hangs
// stops the storage permanently: it calls onFail, and all later reads and writes return that error.
// Raft by itself would keep leading after such a write, and after a failed fsync the kernel might
// report the next one as successful even though data was lost. The only exception is
// raftlog.ErrFull: nothing was written, and Raft retries.
type failStop struct {
	log   logFile
	votes raft.StableStore
	terms *voteStore // same as votes; nil in tests without votes

	role         func() (runs, leads bool) // Raft's current role
	writeTimeout time.Duration             // a leader's write that takes longer is a stall
	guard        func() error              // Options.CheckDir; may be nil
	onFail       func(error)               // may be nil
	onWrite      func(time.Duration)       // receives each log write's duration, fsync included; may be nil
	onAppend     func(last uint64)         // may be nil
	onStored     func(error)               // receives the result of each append; may be nil
	deleted      chan struct{}             // woken after each deletion; may be nil

	latest   latestEntries
	unsynced asyncSync

	writing  atomic.Int32             // writes in progress
	latency  atomic.Int32             // recent write latency, in watchdog ticks
	logWatch atomic.Pointer[watchdog] // watchdog of the current write to the log's tail, or nil
	mu       sync.Mutex               // guards failed
	failed   error
}

// A logFile is the subset of logStore that failStop uses.
type logFile interface {
	raft.LogStore
	raft.MonotonicLogStore
	Append([]*raft.Log) error // StoreLogs without the fsync
	Sync() error
}

var (
	_ raft.LogStore          = (*failStop)(nil)
	_ raft.MonotonicLogStore = (*failStop)(nil)
	_ raft.StableStore       = (*failStop)(nil)
)

// err returns the error that stopped the storage, or nil.
func (f *failStop) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed
}

// fail stops the storage permanently and returns the error. The first cause wins. It also
// reports the error to onFail, so a caller may drop it.
func (f *failStop) fail(why error) error {
	f.mu.Lock()
	first := f.failed == nil
	if first {
		f.failed = fmt.Errorf("%w: %w", failure.ErrStorage, failure.Advise(why))
	}
	failed := f.failed
	f.mu.Unlock()
	if first && f.onFail != nil {
		f.onFail(failed)
	}
	f.unsynced.end(failed)
	return failed
}

// checkDir returns an error if the directory's path must not be used.
func (f *failStop) checkDir() error {
	if f.guard == nil {
		return nil
	}
	return f.guard()
}

// requireDir is checkDir, but a path that leads to another directory also stops the storage. One
// that leads nowhere endangers no data, and a cleanup job can cause that on all hosts at once.
func (f *failStop) requireDir(what string) error {
	err := f.checkDir()
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return f.fail(fmt.Errorf("%s: %w", what, err))
}

// writeHangs reports whether the storage has failed while a write is still in progress.
func (f *failStop) writeHangs() bool { return f.err() != nil && f.writing.Load() > 0 }

// withRecover runs op and converts a panic to an error. bbolt and Raft panic on corrupt data, which
// must not crash the process.
func (f *failStop) withRecover(what string, op func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt uses mmap, so reading a bad sector faults
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%s: damaged: %v (%s)", what, p, failure.AdviceDamaged)
		}
	}()
	return op()
}

// withRetry wraps op so that it is retried, for less than the write timeout, while the process is
// out of file descriptors.
func (f *failStop) withRetry(op func() error) func() error {
	return func() error { return datadir.RetryDescriptors(f.writeTimeout*3/4, op) }
}

// stalled reports whether a log write is so slow that another node should lead: it has taken longer
// than writeTimeout, and at least twice as long as recent writes. A consistently slow disk does not
// count as stalled; otherwise a cluster with slow disks would keep changing leaders.
func (f *failStop) stalled() bool {
	w := f.logWatch.Load()
	return w != nil && w.waited() >= max(stallTicks, 2*f.latency.Load())
}

// recordLatency records a write's duration in ticks. The estimate decays slowly, so a few fast
// writes do not mask a slow disk.
func (f *failStop) recordLatency(ticks int32) { f.latency.Store(max(ticks, f.latency.Load()-1)) }

// write runs a write with a single fsync under a watchdog, because a hung write never returns an
// error.
func (f *failStop) write(what string, op func() error) error { return f.writeWithin(1, what, nil, op) }

// writeLog is write for the log's tail, which has one writer at a time. A write that starts a new
// segment has several fsyncs, each of which gets the full timeout.
func (f *failStop) writeLog(what string, op func() error) error {
	return f.writeWithin(1, what, &f.logWatch, op)
}

// progress is called by the log before each step of a write.
func (f *failStop) progress() {
	if w := f.logWatch.Load(); w != nil {
		w.restart()
	}
}

// writeWithin is write with several sequential fsyncs. If current is not nil, it holds the watchdog
// while op runs.
func (f *failStop) writeWithin(fsyncs int, what string, current *atomic.Pointer[watchdog], op func() error) error {
	if err := f.err(); err != nil {
		return err
	}
	f.writing.Add(1)
	defer f.writing.Add(-1)
	timeout := time.Duration(fsyncs) * HangTimeout(f.writeTimeout)
	w := startWatchdog(timeout, func() {
		_ = f.fail(fmt.Errorf("%s takes more than %v: the disk hangs", what, timeout))
	})
	defer func() { f.recordLatency(w.stop()) }()
	if current != nil {
		current.Store(w)
		defer current.Store(nil)
	}
	if err := f.withRecover(what, f.withRetry(op)); errors.Is(err, raftlog.ErrFull) {
		return err
	} else if err != nil {
		return f.fail(fmt.Errorf("%s: %w", what, err))
	}
	return f.err() // the watchdog might have expired in the meantime
}

// read runs a read. "Not found" is a normal result; any other error means corruption and stops the
// storage.
func (f *failStop) read(what string, op func() error) error {
	if err := f.err(); err != nil {
		return err
	}
	err := f.withRecover(what, f.withRetry(op))
	switch {
	case err == nil, errors.Is(err, raft.ErrLogNotFound):
		return err
	default:
		return f.fail(fmt.Errorf("%s: %w", what, err))
	}
}

func (f *failStop) FirstIndex() (index uint64, err error) {
	err = f.read("first index", func() (err error) { index, err = f.log.FirstIndex(); return err })
	return index, err
}

func (f *failStop) LastIndex() (index uint64, err error) {
	err = f.read("last index", func() (err error) { index, err = f.log.LastIndex(); return err })
	return index, err
}

// GetLog exits the calling goroutine if the entry cannot be read and Raft would panic, which would
// crash the program that embeds this node. That goroutine is Raft's main loop. All other callers
// get the error.
func (f *failStop) GetLog(index uint64, entry *raft.Log) error {
	if f.latest.get(index, entry) {
		return nil
	}
	err := f.readEntry(index, entry)
	if err != nil && raftWouldPanic() {
		_ = f.fail(fmt.Errorf("read the log: entry %d: %w", index, err)) // even if the entry is missing
		runtime.Goexit()
	}
	return err
}

// panicking lists the functions in Raft's main loop that panic if GetLog fails. They read entries
// in order to apply them; a leader does so only for entries that it did not propose, as after a
// restart.
var panicking = []string{"hashicorp/raft.(*Raft).processLogs", "hashicorp/raft.(*Raft).liveBootstrap"}

// raftWouldPanic reports whether one of those functions is on the stack. It is slow, so use it only
// on error paths.
func raftWouldPanic() bool {
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if slices.ContainsFunc(panicking, func(name string) bool { return strings.HasSuffix(frame.Function, name) }) {
			return true
		}
	}
	return false
}

// readEntry reads an entry from disk.
func (f *failStop) readEntry(index uint64, entry *raft.Log) error {
	return f.read("read the log", func() error { return f.log.GetLog(index, entry) })
}

func (f *failStop) StoreLog(entry *raft.Log) error { return f.StoreLogs([]*raft.Log{entry}) }

func (f *failStop) StoreLogs(entries []*raft.Log) (err error) {
	if n := len(entries); n > 0 {
		if f.onAppend != nil {
			f.onAppend(entries[n-1].Index)
		}
		if err := f.saveTerm(entries[n-1].Term); err != nil {
			return err
		}
	}
	f.unsynced.await(math.MaxUint64)
	if _, leads := f.role(); leads && canDeferSync(entries) {
		err = f.storeLazily(entries)
	} else {
		defer f.measure(time.Now())
		err = f.writeLog("append to the log", func() error { return f.log.StoreLogs(entries) })
	}
	if err == nil {
		f.latest.add(entries)
	}
	if f.onStored != nil {
		f.onStored(err)
	}
	return err
}

// measure reports the duration of a completed log write.
func (f *failStop) measure(began time.Time) {
	if f.onWrite != nil {
		f.onWrite(time.Since(began))
	}
}

func (f *failStop) DeleteRange(low, high uint64) error {
	f.latest.clear()
	defer wait.Wake(f.deleted)
	write := f.writeLog
	last, _ := f.log.LastIndex() // in memory, so it cannot fail
	if first, err := f.log.FirstIndex(); err == nil && low <= first && high < last {
		write = f.write // Raft's snapshot goroutine compacts the log, possibly during an append
	}
	return write("delete from the log", func() error { return f.log.DeleteRange(low, high) })
}

func (f *failStop) IsMonotonic() bool {
	//fault:raft-keeps-conflicting-log false
	return f.log.IsMonotonic()
}

// writeVote waits until the log is synced, then writes; see asyncSync.
func (f *failStop) writeVote(what string, op func() error) error {
	f.unsynced.await(math.MaxUint64)
	return f.write(what, op)
}

func (f *failStop) Set(key, value []byte) error {
	return f.writeVote("write the vote", func() error { return f.votes.Set(key, value) })
}

func (f *failStop) Get(key []byte) (value []byte, err error) {
	err = f.read("read the vote", func() (err error) { value, err = f.votes.Get(key); return err })
	return value, err
}

// saveTerm persists the term before an entry or a snapshot of that term is stored. Otherwise a
// crash could leave the term lower than the log's, which is treated as corruption.
func (f *failStop) saveTerm(term uint64) error {
	if f.terms == nil || f.terms.hasSaved(term) {
		return nil
	}
	return f.writeVote("write the term", f.terms.save)
}

// SetUint64 sets Raft's current term, or the term of its last vote; see voteStore.
//
// If the storage has stopped, it exits the calling goroutine. That is Raft's main loop, which would
// panic on an error and crash the program that embeds this node.
func (f *failStop) SetUint64(key []byte, value uint64) error {
	err := f.writeVote("write the term", func() error { return f.votes.SetUint64(key, value) })
	if runs, _ := f.role(); err != nil && string(key) == keyTerm && runs {
		runtime.Goexit()
	}
	return err
}

func (f *failStop) GetUint64(key []byte) (value uint64, err error) {
	err = f.read("read the term", func() (err error) { value, err = f.votes.GetUint64(key); return err })
	return value, err
}
