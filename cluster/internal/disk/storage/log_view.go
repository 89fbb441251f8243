package storage

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A logView is the log as hashicorp/raft sees it. When Raft 1.7.3 installs a snapshot, it empties
// the log but keeps the last index of the removed entries (raft#697). It then looks for the
// leader's next entries in the empty log, and rejects them until it is restarted:
//
//	a has entries 4 to 6, which were never committed. The next leader sends it a snapshot that
//	ends with entry 3, and then a different entry 4.
//
// So when Raft expects an entry beyond the end of an empty log, it gets a placeholder with term 0,
// which no leader sends. Raft replaces it like any entry that conflicts with the leader's log, and
// its last index is then correct.
//
// Until then, Raft requests and grants votes as if it still had the removed entries. That is as
// safe as before the snapshot; see TestVotesAfterASnapshotHasReplacedALongerLog.
type logView struct {
	*failStop
	makeRoom    func() error  // see raftlog.Log.MakeRoom
	snapshotted func() uint64 // the last index that a snapshot covers
}

// GetLog reads an entry. Placeholders are meant only for comparison in Raft's main loop. A
// goroutine from an earlier leadership could also read one, but raftpatch/leading.go never
// sends it.
func (l logView) GetLog(index uint64, entry *raft.Log) error {
	err := l.failStop.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) || index <= l.snapshotted() {
		return err
	}
	//fault:raft-misses-removed-entries true
	if last, failed := l.LastIndex(); last > 0 || failed != nil {
		return errors.Join(err, failed)
	}
	*entry = raft.Log{Index: index}
	return nil
}

// DeleteRange deletes entries that a snapshot covers, or that conflict with the leader's log. If
// the disk has no space for the leader's entries, it keeps the conflicting ones and returns
// raftlog.ErrFull. Otherwise Raft would keep the last index of the deleted entries, and could
// acknowledge entries that it does not have.
func (l logView) DeleteRange(low, high uint64) error {
	if low > l.snapshotted() {
		if err := l.writeLog("reserve space in the log", l.makeRoom); err != nil {
			if l.onStored != nil {
				l.onStored(err) // no append follows that could report the full disk
			}
			return err
		}
	}
	// Emptying the log frees no space, so delete what the snapshot covers first. Its last entry
	// stays on disk, for reconcileLog to compare.
	if kept := min(high, l.snapshotted()); low < kept {
		if err := l.failStop.DeleteRange(low, kept-1); err != nil {
			return err
		}
		low = kept
	}
	return l.failStop.DeleteRange(low, high)
}
