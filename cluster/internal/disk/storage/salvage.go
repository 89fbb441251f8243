package storage

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/raftlog"
	"github.com/lockd-io/lockd/fsm"
)

// Salvage returns the last state in the data directory of a node that does not run: its newest snapshot, and every entry of the log after that. It changes
// nothing there. The error says what could not be read. If there is a state all the same, it has everything before that.
//
// This disk does not know which of the last entries were committed. All are applied, because the state is for the cluster that takes the place of the lost
// one, and what counts there is who may believe that he holds a lock. n3 has an entry that opens a session with a TTL of an hour; the lost nodes have
// answered its client, and n3 has not heard of that. Without the entry, the new cluster would grant the client's locks to others after ten seconds.
// An entry that was not committed makes it wait for longer, at worst. (Or it ends a session that the lost nodes have kept. That is one of the things that they
// have done without this disk, about which no backup can tell: an operator has to think of them, see docs/operating.md.)
func Salvage(dir string, identity datadir.Record) (*fsm.State, error) {
	log, damage := raftlog.Read(filepath.Join(dir, datadir.LogDir), logMark(identity.Instance))
	defer func() { _ = log.Close() }() // also if it is damaged
	list, unreadable := namedSnapshots(filepath.Join(dir, datadir.SnapshotDir))
	s := salvage{state: fsm.NewAt(fsm.LevelFirst)}
	for _, name := range list {
		state, err := readSnapshot(filepath.Join(dir, datadir.SnapshotDir, name.id))
		if err == nil {
			s = salvage{state, name}
			break
		}
		unreadable = errors.Join(unreadable, fmt.Errorf("snapshot %s: %w", name.id, err))
	}
	damage = cmp.Or(s.replay(log), damage)
	if len(list) == 0 || s.last.index < list[0].index { // else the log makes up for a damaged snapshot
		damage = errors.Join(unreadable, damage)
	}
	if s.last.index == 0 || errors.Is(damage, fsm.ErrLevel) || errors.Is(damage, fsm.ErrFormat) {
		return nil, cmp.Or(damage, errors.New("it has no entries"))
	}
	return s.state, damage
}

// A salvage is a state, and the last entry that it has.
type salvage struct {
	state *fsm.State
	last  snapshotName
}

// replay applies the entries of the log that follow. The error says why there are no more.
func (s *salvage) replay(log *raftlog.Log) error {
	first, _ := log.FirstIndex() // from memory
	end, _ := log.LastIndex()
	var entry raft.Log
	switch {
	case end <= s.last.index:
		return nil
	case first > s.last.index+1:
		return fmt.Errorf("entries %d to %d are missing, so that those after them are of no use", s.last.index+1, first-1)
	case first <= s.last.index:
		if err := log.GetLog(s.last.index, &entry); err != nil {
			return err
		}
		if entry.Term != s.last.term {
			return nil // the snapshot came from a leader, and replaces this log: see reconcileLog
		}
	}
	var decoded fsm.Entry
	for i := s.last.index + 1; i <= end; i++ {
		if err := log.GetLog(i, &entry); err != nil {
			return err
		}
		if entry.Type == raft.LogCommand && fsm.Index(i) > s.state.Applied() {
			if err := fsm.DecodeEntry(entry.Data, &decoded); err != nil {
				return fmt.Errorf("entry %d: %w", i, err)
			}
			s.state.Apply(fsm.Index(i), fsm.Term(entry.Term), &decoded)
		}
		s.last.index = i
	}
	return nil
}

// readSnapshot reads the state in a snapshot, which has a checksum of its own.
func readSnapshot(dir string) (*fsm.State, error) {
	content, err := os.Open(filepath.Join(dir, contentFile))
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if err := skipLabel(content); err != nil {
		return nil, err
	}
	return fsm.Restore(content)
}
