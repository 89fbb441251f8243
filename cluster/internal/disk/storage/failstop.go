package storage

import (
	"errors"
	"fmt"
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
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// A failStop is raft's log, and its term and vote. It passes on every access to the stores beneath, so that the first
// write that fails or hangs stops the storage for good: it calls onFail, and from then on all reads and writes return
// that error. raft alone would go on leading after such a write; and after a failed fsync the
// kernel may report the next one as successful, although data was lost. Only raftlog.ErrFull does not
// stop it: nothing was written then, and raft tries again.
type failStop struct {
	log   logFile
	votes raft.StableStore
	terms *voteStore // the same as votes; nil in tests that have no votes

	role         func() (runs, leads bool) // of the raft that uses it
	writeTimeout time.Duration             // after which a leader stalls: see stalled
	onFail       func(error)               // may be nil
	onWrite      func(time.Duration)       // receives the duration of each write to the log with its flush; may be nil
	onStored     func(error)               // receives the result of each append; may be nil

	latest   latestEntries
	flushing flushing

	writing  atomic.Int32             // writes in progress
	slowness atomic.Int32             // how long a write takes at present, in ticks of its watchdog
	logWatch atomic.Pointer[watchdog] // of the write to the end of the log that is in progress, or nil
	mu       sync.Mutex               // guards failed
	failed   error
}

// A logFile is what a raftlog.Log can do.
type logFile interface {
	raft.LogStore
	raft.MonotonicLogStore
	Append([]*raft.Log) error // StoreLogs without the flush
	Sync() error
}

var (
	_ raft.LogStore          = (*failStop)(nil)
	_ raft.MonotonicLogStore = (*failStop)(nil)
	_ raft.StableStore       = (*failStop)(nil)
)

// err is the error that stopped the storage, or nil.
func (f *failStop) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed
}

// fail stops the storage for good and returns the error. Only the first cause counts.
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
	f.flushing.end(failed)
	return failed
}

// writeHangs tells whether the storage has failed and a write is still in progress.
func (f *failStop) writeHangs() bool { return f.err() != nil && f.writing.Load() > 0 }

// withRecover runs op and returns a panic as an error. bbolt and raft panic on damaged data,
// which must not end the process.
func (f *failStop) withRecover(what string, op func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt maps its file: reading a bad sector is a fault
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%s: damaged: %v (%s)", what, p, failure.AdviceDamaged)
		}
	}()
	return op()
}

// withRetry returns op, repeated while it fails because the process has too many open files,
// but for less than the write timeout.
func (f *failStop) withRetry(op func() error) func() error {
	return func() error { return datadir.RetryDescriptors(f.writeTimeout*3/4, op) }
}

// stalled reports whether a write to the log takes so long that another node should lead: longer than writeTimeout,
// and at least twice as long as writes have taken recently. A disk that is always slow does not stall. Otherwise a
// cluster with slow disks would elect one leader after the other.
func (f *failStop) stalled() bool {
	w := f.logWatch.Load()
	return w != nil && w.waited() >= max(stallTicks, 2*f.slowness.Load())
}

// noteSlowness is called with the ticks that a write took. A few fast writes do not make a slow disk a fast one.
func (f *failStop) noteSlowness(ticks int32) { f.slowness.Store(max(ticks, f.slowness.Load()-1)) }

// write runs a write with one fsync under a watchdog, because a write that hangs never returns an error.
func (f *failStop) write(what string, op func() error) error { return f.writeWithin(1, what, nil, op) }

// writeLog is write for the end of the log, to which only one goroutine writes at a time. A write that begins
// a new segment has several fsyncs, and each may take as long as any write.
func (f *failStop) writeLog(what string, op func() error) error {
	return f.writeWithin(1, what, &f.logWatch, op)
}

// progress is called by the log before each step of a write.
func (f *failStop) progress() {
	if w := f.logWatch.Load(); w != nil {
		w.restart()
	}
}

// writeWithin is write with several fsyncs, one after the other. While it runs, current has its
// watchdog, if that is not nil.
func (f *failStop) writeWithin(fsyncs int, what string, current *atomic.Pointer[watchdog], op func() error) error {
	if err := f.err(); err != nil {
		return err
	}
	f.writing.Add(1)
	defer f.writing.Add(-1)
	timeout := time.Duration(fsyncs) * HangTimeout(f.writeTimeout)
	w := startWatchdog(timeout, func() {
		f.fail(fmt.Errorf("%s takes more than %v: the disk hangs", what, timeout))
	})
	defer func() { f.noteSlowness(w.stop()) }()
	if current != nil {
		current.Store(w)
		defer current.Store(nil)
	}
	if err := f.withRecover(what, f.withRetry(op)); errors.Is(err, raftlog.ErrFull) {
		return err
	} else if err != nil {
		return f.fail(fmt.Errorf("%s: %w", what, err))
	}
	return f.err() // the watchdog may have expired meanwhile
}

// read runs a read. "Not found" is a normal result; any other error means damaged data and
// stops the storage.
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

// GetLog ends the calling goroutine if the entry cannot be read and raft would panic, which ends
// the program that embeds this node. That goroutine is raft's main loop. All others get the error.
func (f *failStop) GetLog(index uint64, entry *raft.Log) error {
	if f.latest.get(index, entry) {
		return nil
	}
	err := f.readEntry(index, entry)
	if err != nil && raftWouldPanic() {
		f.fail(fmt.Errorf("read the log: entry %d: %w", index, err)) // even if the entry is missing
		runtime.Goexit()
	}
	return err
}

// panicking are the functions of raft's main loop that panic if GetLog returns an error. They read
// entries to apply them: of any node, but of a leader only those that it did not propose itself, as
// after a restart.
var panicking = []string{"hashicorp/raft.(*Raft).processLogs", "hashicorp/raft.(*Raft).liveBootstrap"}

// raftWouldPanic reports whether one of them has called. It is slow, and only for errors.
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

// readEntry reads an entry from the disk.
func (f *failStop) readEntry(index uint64, entry *raft.Log) error {
	return f.read("read the log", func() error { return f.log.GetLog(index, entry) })
}

func (f *failStop) StoreLog(entry *raft.Log) error { return f.StoreLogs([]*raft.Log{entry}) }

func (f *failStop) StoreLogs(entries []*raft.Log) (err error) {
	if n := len(entries); n > 0 {
		if err := f.saveTerm(entries[n-1].Term); err != nil {
			return err
		}
	}
	f.flushing.await(math.MaxUint64)
	if _, leads := f.role(); leads && mayWait(entries) {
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

// measure reports a write to the log that has begun at a time, and is over.
func (f *failStop) measure(began time.Time) {
	if f.onWrite != nil {
		f.onWrite(time.Since(began))
	}
}

func (f *failStop) DeleteRange(low, high uint64) error {
	f.latest.clear()
	write := f.writeLog
	if first, err := f.log.FirstIndex(); err == nil && low <= first {
		write = f.write // raft's snapshot goroutine removes old entries, perhaps during an append
	}
	return write("delete from the log", func() error { return f.log.DeleteRange(low, high) })
}

func (f *failStop) IsMonotonic() bool { return f.log.IsMonotonic() }

// writeVote writes when the log is flushed: see flushing.
func (f *failStop) writeVote(what string, op func() error) error {
	f.flushing.await(math.MaxUint64)
	return f.write(what, op)
}

func (f *failStop) Set(key, value []byte) error {
	return f.writeVote("write the vote", func() error { return f.votes.Set(key, value) })
}

func (f *failStop) Get(key []byte) (value []byte, err error) {
	err = f.read("read the vote", func() (err error) { value, err = f.votes.Get(key); return err })
	return value, err
}

// saveTerm writes the term before an entry or a snapshot of that term is stored. Otherwise the term
// would be lower than the log's after a crash, which counts as damage.
func (f *failStop) saveTerm(term uint64) error {
	if f.terms == nil || f.terms.hasSaved(term) {
		return nil
	}
	return f.writeVote("write the term", f.terms.save)
}

// SetUint64 sets raft's current term, or the term of its last vote: see voteStore.
//
// If the storage has stopped, it ends the calling goroutine. That is raft's main loop, which
// would panic on an error and end the program that embeds this node.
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
