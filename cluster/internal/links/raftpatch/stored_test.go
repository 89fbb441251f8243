package raftpatch

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/testing/orders"
)

// A leader with a slow disk counts only the other voters' acknowledgments, and only from its own
// term.
func TestStoredByOthers(t *testing.T) {
	type stored struct{ term, index uint64 }
	var got stored
	a := newTransports(t, "a")[0]
	diskOf(a).storedByOthers = func(term, index uint64) { got = stored{term, index} }
	voters := func(ids ...string) {
		var all raft.Configuration
		for _, id := range ids {
			all.Servers = append(all.Servers, raft.Server{ID: testAddress(id).Server()})
		}
		all.Servers = append(all.Servers, raft.Server{ID: testAddress("spare").Server(), Suffrage: raft.Nonvoter})
		setMembers(t, a, all.Servers...)
	}
	for _, c := range []struct {
		by   string
		term uint64
		last uint64
		want stored
	}{
		{"b", 3, 7, stored{}}, // a and b are a quorum, but a might not have it
		{"spare", 3, 7, stored{}},
		{"c", 3, 5, stored{3, 5}},
		{"c", 3, 9, stored{3, 7}},
		{"b", 3, 6, stored{3, 7}}, // a duplicate
		{"b", 4, 8, stored{3, 7}},
		{"c", 3, 9, stored{3, 7}}, // late
		{"c", 4, 9, stored{4, 8}},
	} {
		voters("a", "b", "c")
		a.recordStored(testAddress(c.by).Server(), &raft.AppendEntriesRequest{
			Term: c.term, PrevLogEntry: c.last - 1, Entries: entriesFrom(c.last, c.last),
		})
		if got != c.want {
			t.Errorf("%s has entry %d in term %d: %v, want %v", c.by, c.last, c.term, got, c.want)
		}
	}
	voters("a", "b", "c", "d", "e")
	got = stored{}
	for i, id := range []string{"b", "c", "d", "e"} {
		a.recordStored(testAddress(id).Server(),
			&raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 9, Entries: entriesFrom(10, 10)})
		if (got == stored{5, 10}) != (i >= 2) {
			t.Errorf("%d of five have it without the leader: %v", i+1, got)
		}
	}
}

// An entry is committed without the leader's disk only if three of five voters have it.
func TestStoredByOthersInAnyOrder(t *testing.T) {
	s := storedEntries{last: map[raft.ServerID]uint64{"a": 9, "b": 1, "c": 2, "d": 3, "e": 4}}
	for _, ids := range orders.Of[raft.ServerID]("a", "b", "c", "d", "e") {
		var among raft.Configuration
		for _, id := range ids {
			among.Servers = append(among.Servers, raft.Server{ID: id, Suffrage: raft.Voter})
		}
		if got := s.byOthers(among, "a"); got != 2 {
			t.Fatalf("voters %v have stored entry %d, want 2", ids, got)
		}
	}
}
