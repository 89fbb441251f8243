package storage

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// hashicorp/raft has a leader flush an entry before it sends it to its followers, which flush it in turn. Here an append of a leader returns when the
// entry is written, and is flushed while the followers do the same. raft then counts it as stored here too early. That is safe, because until the
// flush is over
//
//  1. this node applies none of these entries, so that it answers nobody, and it tells no other node that they are committed (await, bound). An
//     entry that a majority has on its disks without this node is excepted: it is committed, however slow the disk of this node is (storedByOthers);
//  2. it neither changes its term nor votes (writeVote). To follow another leader it needs a later term, so by then its whole log is flushed;
//  3. it writes no other entry, so that a power cut leaves at most one write incomplete;
//  4. it has no unflushed entry but those of its own term: the first entry of a term, which commits those of earlier terms (figure 3.7 of Ongaro's
//     thesis), is flushed at once;
//  5. it begins no change of the members: raft allows the next one when it counts the last as committed.
//
// So only commands are flushed later. If a flush fails or hangs, the node stops, and these entries never count.
type flushing struct {
	mu     sync.Mutex    // guards the fields below
	first  uint64        // the first entry that is not flushed; 0 if there is none
	term   uint64        // its term, and that of the entries after it
	others uint64        // the last one of these that a majority has without this node; 0 if there is none
	failed bool          // the storage has: what is not flushed by now never is
	over   chan struct{} // closed when one of the above changes; nil if all is flushed, or the storage has failed
}

// mayWait tells whether entries may be flushed later.
func mayWait(entries []*raft.Log) bool {
	return !slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand })
}

// storeLazily returns when the entries are written. They are flushed by a goroutine.
func (f *failStop) storeLazily(entries []*raft.Log) error {
	began := time.Now()
	if err := f.writeLog("append to the log", func() error { return f.log.Append(entries) }); err != nil {
		return err
	}
	f.flushing.begin(entries[0])
	go func() {
		f.flushing.end(f.writeLog("flush the log", f.log.Sync))
		f.measure(began)
	}()
	return nil
}

// begin notes that entries from first on are written and not flushed, until end is called.
func (f *flushing) begin(first *raft.Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.first, f.term, f.others, f.over = first.Index, first.Term, 0, make(chan struct{})
}

// storedByOthers notes that a majority has the entries up to index on its disks without this node, as the leader of a term knows.
func (f *flushing) storedByOthers(term, index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.over != nil && term == f.term && index >= f.first && index > f.others {
		f.others = index
		close(f.over)
		f.over = make(chan struct{})
	}
}

// end is called with the result of the flush, and with an error when the storage has failed.
func (f *flushing) end(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed = f.failed || err != nil; !f.failed {
		f.first = 0
	}
	if f.over != nil {
		close(f.over)
		f.over = nil
	}
}

// awaitStored is await, but does not wait for entries that a majority has without this node.
func (f *flushing) awaitStored(index uint64) bool {
	return f.awaitUntil(func() bool { return f.first == 0 || index < f.first || index <= f.others })
}

// await waits until the entries up to index are flushed. It returns false if they never are, because the storage has failed.
func (f *flushing) await(index uint64) bool {
	return f.awaitUntil(func() bool { return f.first == 0 || index < f.first })
}

// awaitUntil waits until done returns true, or the storage has failed. done is called under the lock.
func (f *flushing) awaitUntil(done func() bool) bool {
	for {
		f.mu.Lock()
		now, failed, over := done(), f.failed, f.over
		f.mu.Unlock()
		if now || failed {
			return now
		}
		<-over
	}
}

// bound returns a commit index of raft's without the entries that only this node and a minority have, and this one has not flushed yet.
func (f *flushing) bound(committed uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.first > 0 {
		return min(committed, max(f.others, f.first-1))
	}
	return committed
}
