package storage

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// Salvage returns the latest state in a stopped node's data directory: its newest snapshot plus all
// later log entries. It does not modify the directory. The error describes what could not be read;
// if a state is also returned, it contains everything before that point.
//
// This disk does not know which of its last entries were committed. Salvage applies them all,
// because the state seeds a replacement cluster, where what matters is which clients might still
// consider their leases valid. Suppose n3 has an entry that opens a session with a one-hour TTL,
// and the lost nodes acknowledged it to the client without n3 learning that it was committed.
// Without that entry, the new cluster would grant the client's locks to others after ten seconds.
// An uncommitted entry at worst makes the new cluster wait longer. (It might also end a session
// that the lost nodes kept. Like anything else that they did without this disk, no backup can
// reveal that, and the operator must allow for it; see docs/operate/runbook.md.)
//
// An entry that panics ends the history as a damaged one does, and the error wraps fsmbug.Err. If
// it stopped every node, no client has had a response to it or to any later entry. Otherwise the
// result is like any older backup.
func Salvage(dir string, identity datadir.Record) (*fsm.State, error) {
	return salvageWith(dir, identity, (*fsm.State).Apply)
}

// An applyFunc is fsm.State.Apply, or a test's version of it with a bug.
type applyFunc func(*fsm.State, api.Index, api.Term, *fsm.Entry) []api.Outcome

func salvageWith(dir string, identity datadir.Record, apply applyFunc) (*fsm.State, error) {
	log, damage := readLog(filepath.Join(dir, datadir.LogDir), logOwner(identity.Instance))
	defer func() { _ = log.Close() }() // even if it is corrupt
	list, unreadable := namedSnapshots(filepath.Join(dir, datadir.SnapshotDir))
	s, skipped := newestSnapshot(dir, list)
	unreadable = errors.Join(unreadable, skipped)
	end, _ := log.LastIndex() // in memory, so it cannot fail
	stopped := s.replay(log, end, apply)
	//fault:salvage-keeps-half-an-entry false
	if errors.Is(stopped, fsmbug.Err) { // the entry is partly applied, so start over and stop before it
		end = s.last.index
		s, _ = newestSnapshot(dir, list)
		if err := s.replay(log, end, apply); err != nil || s.last.index != end {
			return nil, cmp.Or(err, errors.New("it has changed while it was read"))
		}
	}
	damage = cmp.Or(stopped, damage)
	if len(list) == 0 || s.last.index < list[0].index { // otherwise the log replaces a corrupt snapshot
		damage = errors.Join(unreadable, damage)
	}
	if s.last.index == 0 || errors.Is(damage, api.ErrLevel) || errors.Is(damage, api.ErrFormat) {
		return nil, cmp.Or(damage, errors.New("it has no entries"))
	}
	return s.state, damage
}

// A salvage is a state and the last entry applied to it.
type salvage struct {
	state *fsm.State
	last  snapshotName
}

// newestSnapshot returns the first readable snapshot of a list, or an empty state. The error
// describes those that it has skipped.
func newestSnapshot(dir string, list []snapshotName) (_ salvage, skipped error) {
	for _, name := range list {
		state, err := readSnapshot(filepath.Join(dir, datadir.SnapshotDir, name.id))
		if err == nil {
			return salvage{state, name}, skipped
		}
		skipped = errors.Join(skipped, fmt.Errorf("snapshot %s: %w", name.id, err))
	}
	return salvage{state: fsm.NewAt(api.LevelFirst)}, skipped
}

// replay applies the remaining log entries up to end. The error explains why it stopped early.
func (s *salvage) replay(log raft.LogStore, end uint64, apply applyFunc) error {
	first, _ := log.FirstIndex() // in memory, so it cannot fail
	var entry raft.Log
	switch {
	case end <= s.last.index:
		return nil
	case first > s.last.index+1:
		return fmt.Errorf("entries %d to %d are missing, so later entries cannot be applied", s.last.index+1, first-1)
	case first <= s.last.index:
		if err := log.GetLog(s.last.index, &entry); err != nil {
			return err
		}
		if entry.Term != s.last.term {
			return nil // a leader's snapshot superseded this log; see reconcileLog
		}
	}
	var decoded fsm.Entry
	for i := s.last.index + 1; i <= end; i++ {
		if err := log.GetLog(i, &entry); err != nil {
			return err
		}
		if entry.Type == raft.LogCommand && api.Index(i) > s.state.Applied() {
			if err := fsm.DecodeEntry(entry.Data, &decoded); err != nil {
				return fmt.Errorf("entry %d: %w", i, err)
			}
			err := fsmbug.Applying(s.state, api.Index(i), &decoded, func() {
				apply(s.state, api.Index(i), api.Term(entry.Term), &decoded)
			})
			if err != nil {
				return fmt.Errorf("stopped before entry %d of %d: %w", i, end, err)
			}
		}
		s.last.index = i
	}
	return nil
}

// readSnapshot reads the state from a snapshot, which has its own checksum.
func readSnapshot(dir string) (*fsm.State, error) {
	content, err := os.Open(filepath.Join(dir, contentFile))
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if err := skipLabel(content); err != nil {
		return nil, err
	}
	return fsmbug.Restore(content)
}
