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
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// openLog opens raft's log. Like the vote, it holds the instance number of its directory.
func openLog(dir string, identity datadir.Record) (*raftlog.Log, error) {
	path, own := filepath.Join(dir, datadir.LogDir), logMark(identity.Instance)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if identity.InUse() {
			return nil, errMissing(datadir.LogDir)
		}
		if err := raftlog.Create(path, own); err != nil {
			return nil, fmt.Errorf("%s: %w", datadir.LogDir, err)
		}
	}
	log, err := raftlog.Open(path, own)
	if err != nil {
		advice := ""
		if errors.Is(err, raftlog.ErrDamaged) {
			advice = " (" + failure.AdviceDamaged + ")"
		}
		return nil, fmt.Errorf("%s: %w%s", datadir.LogDir, err, advice)
	}
	return log, nil
}

// errMissing is the error for a missing part of a data directory that was in use.
func errMissing(part string) error {
	return fmt.Errorf("%s is missing, though this node may have acknowledged what was in it (a partly wiped disk): "+
		"put it back as it was when the node stopped, or "+failure.AdviceReplace, part)
}

// logMark is the instance number in the form that the log stores.
func logMark(i member.Instance) (mark raftlog.Owner) {
	binary.BigEndian.PutUint64(mark[:], i.Hi)
	binary.BigEndian.PutUint64(mark[8:], i.Lo)
	return mark
}

// reconcileLog makes the log continue the newest snapshot. When raft installs a snapshot, it
// stores it first and empties the log afterwards. After a crash in between, the log may
// contradict the snapshot, and if this node became the leader it would send that log to
// others. In that case reconcileLog empties the log.
//
// It refuses a log with a gap after the snapshot, on which raft panics. And it refuses a
// damaged newest snapshot unless the log reaches back far enough to do without it: raft would
// silently use the previous snapshot and lose the entries in between.
func reconcileLog(log *raftlog.Log, snaps raft.SnapshotStore, list []*raft.SnapshotMeta) error {
	first, _ := log.FirstIndex() // from memory
	last, _ := log.LastIndex()
	if len(list) == 0 {
		return checkNoGap(first, 0)
	}
	snapshot := list[0]
	if first > 0 && first <= snapshot.Index && snapshot.Index <= last {
		var entry raft.Log
		if err := log.GetLog(snapshot.Index, &entry); err != nil {
			return err
		}
		if entry.Term == snapshot.Term {
			if first <= fallbackIndex(list)+1 {
				return nil // raft uses the snapshot, or does without it
			}
			return checkSnapshot(snaps, snapshot.ID)
		}
	}
	if err := checkNoGap(first, snapshot.Index); err != nil {
		return err
	}
	if err := checkSnapshot(snaps, snapshot.ID); err != nil {
		return err
	}
	if first > snapshot.Index || last == 0 {
		return nil
	}
	return log.DeleteRange(first, last)
}

// fallbackIndex is the last index that is covered without the newest snapshot: the end of the
// previous one, or 0.
func fallbackIndex(list []*raft.SnapshotMeta) uint64 {
	if len(list) > 1 {
		return list[1].Index
	}
	return 0
}

// checkNoGap refuses a log that does not begin at or before the entry after the snapshot.
func checkNoGap(first, snapshot uint64) error {
	if first <= snapshot+1 {
		return nil
	}
	return fmt.Errorf("the log begins with entry %d and the newest snapshot ends with %d: a snapshot or a part of the log is missing (%s)",
		first, snapshot, failure.AdviceDamaged)
}

// checkSnapshot reads a snapshot and compares its checksum.
func checkSnapshot(snaps raft.SnapshotStore, id string) error {
	_, content, err := snaps.Open(id)
	if err != nil {
		return fmt.Errorf("snapshot %s: %w (%s)", id, err, failure.AdviceDamaged)
	}
	return content.Close()
}
