package raftpatch

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// A leader responds to clients once a quorum has stored an entry. Raft counts the leader itself
// before its fsync completes (storage.asyncSync), so this package counts the followers separately.
// If they form a quorum, no client waits for the leader's disk (Ongaro's thesis, 10.2.1). The
// exception is an entry that is followed by another before the leader has fsynced it: Raft's main
// loop then blocks on the disk, and learns only afterwards that the first is committed.
//
// Such an entry is committed whatever happens to the leader. A quorum has acknowledged storing it
// in the leader's term, and any later leader needs a vote from one of those nodes, so it has the
// entry. The voters are the same ones that Raft counts, because membership changes are fsynced
// synchronously and so are never among the unsynced entries. TestRaftModel in package storage
// checks this under random crashes.

// storedEntries tracks the last entry that each member has acknowledged to the leader of a term.
// The member's log matches the leader's up to that entry.
type storedEntries struct {
	mu   sync.Mutex // guards the fields below
	term uint64
	last map[raft.ServerID]uint64
}

// recordStored records that a member has acknowledged a request, so the entries are on its disk.
func (t *Transport) recordStored(id raft.ServerID, q *raft.AppendEntriesRequest) {
	if len(q.Entries) == 0 {
		return // the common case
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
	if index := s.byOthers(t.layer.Members.Configuration(), t.layer.Self.Server()); index > 0 {
		t.layer.Storage.StoredByOthers(s.term, index)
	}
}

// Stored returns the last entry that a member has acknowledged to this node in the current term, or
// 0.
func (t *Transport) Stored(id raft.ServerID) uint64 {
	term, _, _ := t.layer.Leader()
	s := &t.stored
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.term != term {
		return 0
	}
	return s.last[id]
}

// byOthers returns the last entry that a quorum of voters has without self, or 0.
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
