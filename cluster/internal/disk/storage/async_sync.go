package storage

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// An asyncSync tracks a leader's entries that are written but not yet fsynced.
//
// In hashicorp/raft, a leader fsyncs an entry before sending it to its followers, which then fsync
// it too. Here a leader's append returns once the entry is written, and its fsync runs in parallel
// with the followers'. Raft therefore counts the entry as stored locally too early.
//
// # Safety
//
// Invariant: no entry is applied or reported as committed before a quorum has fsynced it.
//
// Assumptions:
//
//   - Raft's commit index counts only for entries that are fsynced here. Enforced by
//     [storedFSM.Apply] and [asyncSync.bound].
//   - The log is durable before this node votes or changes its term, as it must to follow another
//     leader. Enforced by [failStop.writeVote].
//   - Only commands are fsynced late: not a membership change, after which Raft allows the next,
//     nor a term's first entry, which commits earlier terms' (Ongaro's thesis, figure 3.7).
//     Enforced by [canDeferSync].
//   - At most one write is unsynced. Enforced by [failStop.StoreLogs].
//   - After an fsync that fails or hangs, its entries never count. Enforced by [asyncSync.end].
type asyncSync struct {
	mu     sync.Mutex    // guards the fields below
	first  uint64        // the first unsynced entry, or 0
	failed bool          // the storage has failed, so unsynced entries stay unsynced
	ended  chan struct{} // closed by end; nil if all is synced or the storage has failed
}

// canDeferSync reports whether the entries can be fsynced asynchronously.
func canDeferSync(entries []*raft.Log) bool {
	return !slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand })
}

// storeLazily returns once the entries are written, and fsyncs them in the background.
func (f *failStop) storeLazily(entries []*raft.Log) error {
	began := time.Now()
	if err := f.writeLog("append to the log", func() error { return f.log.Append(entries) }); err != nil {
		return err
	}
	f.unsynced.begin(entries[0].Index)
	go func() {
		f.unsynced.end(f.writeLog("fsync the log", f.log.Sync))
		f.measure(began)
	}()
	return nil
}

// begin records that the entries starting at first are unsynced until end is called.
func (f *asyncSync) begin(first uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.first = first
	f.ended = make(chan struct{})
}

// end is called with the result of the fsync, or with an error when the storage fails.
func (f *asyncSync) end(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failed = f.failed || err != nil
	if !f.failed {
		f.first = 0
	}
	if f.ended != nil {
		close(f.ended)
		f.ended = nil
	}
}

// await waits until the entries up to index are fsynced. It returns false if the storage fails
// first.
func (f *asyncSync) await(index uint64) bool {
	for {
		f.mu.Lock()
		synced := f.first == 0 || index < f.first
		failed := f.failed
		ended := f.ended
		f.mu.Unlock()
		if synced || failed {
			return synced
		}
		<-ended
	}
}

// bound lowers Raft's commit index to exclude the unsynced entries.
func (f *asyncSync) bound(committed uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.first > 0 {
		return min(committed, f.first-1)
	}
	return committed
}
