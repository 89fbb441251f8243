package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// openLog opens the Raft log. Like the vote file, the log records its directory's instance ID.
func openLog(dir string, identity datadir.Record, kind LogKind) (logStore, error) {
	if err := kind.Check(dir); err != nil {
		return nil, err
	}
	path, own := filepath.Join(dir, datadir.LogDir), logOwner(identity.Instance)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if identity.InUse() {
			return nil, errMissing(datadir.LogDir)
		}
		if err := kind.create(path, own); err != nil {
			return nil, fmt.Errorf("%s: %w", datadir.LogDir, err)
		}
	}
	log, err := kind.open(path, own)
	if errors.Is(err, raftlog.ErrDamaged) {
		err = failure.Damaged(fmt.Errorf("%w (%s)", err, failure.AdviceDamaged))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", datadir.LogDir, err)
	}
	return log, nil
}

// errMissing returns the error for a missing part of a data directory that was in use.
func errMissing(part string) error {
	return failure.Damaged(fmt.Errorf("%s is missing, but this node might have acknowledged its contents "+
		"(a partly wiped disk): restore it as it was when the node stopped, or "+failure.AdviceReplace, part))
}

// logOwner converts an instance ID to the form that the log stores.
func logOwner(i member.Instance) (owner raftlog.Owner) {
	binary.BigEndian.PutUint64(owner[:], i.Hi)
	binary.BigEndian.PutUint64(owner[8:], i.Lo)
	return owner
}

// reconcileLog ensures that the log continues the newest snapshot. When Raft installs a snapshot,
// it stores it and then empties the log. After a crash between the two, the log might conflict with
// the snapshot, and this node would replicate that log if it became leader. In that case
// reconcileLog empties the log.
//
// It rejects a log with a gap after the snapshot, on which Raft panics. It also rejects a corrupt
// newest snapshot unless the log reaches back far enough to replace it: Raft would silently use the
// previous snapshot and lose the entries in between.
func reconcileLog(log raft.LogStore, snaps raft.SnapshotStore, list []*raft.SnapshotMeta) error {
	first, _ := log.FirstIndex() // in memory, so it cannot fail
	last, _ := log.LastIndex()
	if len(list) == 0 {
		return checkNoGap(first, 0)
	}
	newest := list[0]
	overlaps, err := containsEndOf(log, first, last, newest)
	if err != nil {
		return err
	}
	if overlaps && first <= fallbackIndex(list)+1 {
		return nil // if the newest snapshot is corrupt, the log can replace it
	}
	if err := checkNoGap(first, newest.Index); err != nil {
		return err
	}
	if err := checkSnapshot(snaps, newest.ID); err != nil {
		return err
	}
	isEmpty, beginsAfter := last == 0, first > newest.Index
	if overlaps || isEmpty || beginsAfter {
		return nil
	}
	return log.DeleteRange(first, last) // it conflicts with the snapshot, or ends before it
}

// containsEndOf reports whether the log, which has the entries from first to last, contains the
// snapshot's last entry.
func containsEndOf(log raft.LogStore, first, last uint64, snapshot *raft.SnapshotMeta) (bool, error) {
	if first == 0 || snapshot.Index < first || snapshot.Index > last {
		return false, nil
	}
	var entry raft.Log
	if err := log.GetLog(snapshot.Index, &entry); err != nil {
		return false, err
	}
	return entry.Term == snapshot.Term, nil
}

// fallbackIndex returns the last index of the second-newest snapshot, or 0.
func fallbackIndex(list []*raft.SnapshotMeta) uint64 {
	if len(list) > 1 {
		return list[1].Index
	}
	return 0
}

// checkNoGap rejects a log that leaves a gap after the snapshot.
func checkNoGap(first, snapshot uint64) error {
	if first <= snapshot+1 {
		return nil
	}
	return failure.Damaged(fmt.Errorf("the log begins with entry %d and the newest snapshot ends with %d: "+
		"a snapshot or a part of the log is missing (%s)", first, snapshot, failure.AdviceDamaged))
}

// checkSnapshot reads a snapshot and verifies its checksum.
func checkSnapshot(snaps raft.SnapshotStore, id string) error {
	_, content, err := snaps.Open(id)
	if err != nil {
		return snapshotError(id, err)
	}
	return content.Close()
}

// snapshotError describes an error from reading a snapshot's files and verifying them. Raft has no
// type for a failed verification, but every failed read has one.
func snapshotError(id string, err error) error {
	if _, unread := errors.AsType[*fs.PathError](err); unread && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("snapshot %s: %w", id, err)
	}
	return failure.Damaged(fmt.Errorf("snapshot %s: %w (%s)", id, err, failure.AdviceDamaged))
}
