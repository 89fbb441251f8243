package rafttransport

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// A leader responds to its clients when a majority has an entry on its disks. raft counts the leader as one
// of them before it is (storage.flushing), so that this package counts the followers alone. If they are
// enough, no client waits for the leader's disk (Ongaro's thesis, 10.2.1). The exception is an entry that is
// followed by another one before the leader has flushed it: raft's main loop then waits for the disk, and learns
// only afterwards that the first one is committed.
//
// Such an entry is committed, whatever becomes of the leader. A majority has stored it in the leader's term,
// as it has acknowledged, and a later leader needs the vote of one of these nodes, so that it has the entry.
// The voters are those that raft counts: a change of the members is flushed at once, so that none is among
// the entries that wait for a flush. TestRaftModel in package storage tries this with random crashes.

// storedEntries has the last entry that each member has acknowledged to the leader of a term. All
// entries before it are the leader's, too.
type storedEntries struct {
	mu   sync.Mutex // guards the fields below
	term uint64
	last map[raft.ServerID]uint64
}

// noteStored notes that a member has acknowledged a request. Its disk has the entries then.
func (t *Transport) noteStored(id raft.ServerID, q *raft.AppendEntriesRequest) {
	if len(q.Entries) == 0 {
		return // as after most requests
	}
	s := &t.stored
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.Term < s.term {
		return
	}
	if q.Term > s.term {
		s.term, s.last = q.Term, make(map[raft.ServerID]uint64)
	}
	s.last[id] = max(s.last[id], q.Entries[len(q.Entries)-1].Index)
	if index := s.byOthers(t.layer.Configuration(), t.layer.Self.Server()); index > 0 {
		t.layer.StoredByOthers(s.term, index)
	}
}

// byOthers returns the last entry that a majority of the voters has without self, or 0.
func (s *storedEntries) byOthers(among raft.Configuration, self raft.ServerID) uint64 {
	var last []uint64
	voters := 0
	for _, m := range among.Servers {
		if m.Suffrage == raft.Voter {
			voters++
			if m.ID != self {
				last = append(last, s.last[m.ID])
			}
		}
	}
	majority := voters/2 + 1
	if len(last) < majority {
		return 0
	}
	slices.Sort(last)
	return last[len(last)-majority]
}
