package raftpatch

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// sendEntries sends a request from a to b, which gives the responses in turn. It returns the
// request that b's Raft received, and a's error.
func sendEntries(
	t *testing.T, a, b *Transport, q raft.AppendEntriesRequest, answers ...raft.AppendEntriesResponse,
) (told *raft.AppendEntriesRequest, err error) {
	t.Helper()
	q.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(a.LocalAddr())}
	answered := make(chan error, 1)
	go func() {
		answered <- a.AppendEntries(testAddress("b").Server(), b.LocalAddr(), &q, new(raft.AppendEntriesResponse))
	}()
	for _, answer := range answers {
		select {
		case rpc := <-b.Consumer():
			told = rpc.Command.(*raft.AppendEntriesRequest)
			rpc.Respond(&answer, nil)
		case err := <-answered:
			t.Errorf("a has given up: %v", err)
			return told, err
		}
	}
	return told, <-answered
}

func entriesFrom(first, last uint64) (all []*raft.Log) {
	for i := first; i <= last; i++ {
		all = append(all, &raft.Log{Index: i, Term: 1})
	}
	return all
}

// A follower's log might end with a deposed leader's entries. The new leader's higher commit index
// does not commit them.
func TestCommitEndsWithTheRequest(t *testing.T) {
	two := newTransports(t, "a", "b")
	for _, c := range []struct{ leader, want uint64 }{{9, 5}, {5, 5}, {2, 2}} {
		q := raft.AppendEntriesRequest{
			Term: 3, PrevLogEntry: 4, PrevLogTerm: 1, LeaderCommitIndex: c.leader, Entries: entriesFrom(5, 5),
		}
		if told, err := sendEntries(t, two[0], two[1], q, raft.AppendEntriesResponse{Term: 3, Success: true}); err != nil ||
			told.LeaderCommitIndex != c.want {
			t.Errorf("the leader has committed %d, and the request ends with 5: Raft got %d, %v",
				c.leader, told.LeaderCommitIndex, err)
		}
	}
}

// Entries that a snapshot covers are committed, so Raft skips the consistency check and receives
// only the new entries.
func TestEntriesOfASnapshotAreSkipped(t *testing.T) {
	two := newTransports(t, "a", "b")
	diskOf(two[1]).snapshotIndex = 7
	for _, c := range []struct {
		before      uint64
		entries     []*raft.Log
		told, first uint64
	}{
		{8, entriesFrom(9, 10), 8, 9},
		{7, entriesFrom(8, 10), 0, 8},
		{4, entriesFrom(5, 10), 0, 8},
		{0, entriesFrom(1, 10), 0, 8},
		{4, entriesFrom(5, 6), 0, 0},
	} {
		q := raft.AppendEntriesRequest{
			Term: 3, PrevLogEntry: c.before, PrevLogTerm: 1, LeaderCommitIndex: 10, Entries: c.entries,
		}
		told, err := sendEntries(t, two[0], two[1], q, raft.AppendEntriesResponse{Term: 3, Success: true})
		first := uint64(0)
		if len(told.Entries) > 0 {
			first = told.Entries[0].Index
		}
		if err != nil || told.PrevLogEntry != c.told || first != c.first {
			t.Errorf("entries after %d: raft looks for %d, and gets those from %d on: %v",
				c.before, told.PrevLogEntry, first, err)
		}
	}
}

// A member with a full disk rejects entries even though it has all preceding ones. The same entries
// are resent as long as this node leads.
func TestEntriesThatAreNotStored(t *testing.T) {
	two := newTransports(t, "a", "b")
	full, differs := raft.AppendEntriesResponse{Term: 3}, raft.AppendEntriesResponse{Term: 3, NoRetryBackoff: true}
	later, good := raft.AppendEntriesResponse{Term: 4}, raft.AppendEntriesResponse{Term: 3, Success: true}
	for _, c := range []struct {
		answers []raft.AppendEntriesResponse
		leads   bool
		want    error
	}{
		{[]raft.AppendEntriesResponse{full, good, full, good, good}, true, nil}, // every other one without entries
		{[]raft.AppendEntriesResponse{full}, false, errNotStored},               // deposed after the first one
		{[]raft.AppendEntriesResponse{differs}, true, nil},
		{[]raft.AppendEntriesResponse{later}, true, nil}, // there is a new leader
	} {
		var checks atomic.Int32 // one for each message
		two[0].layer.Leads = func(uint64) bool { return checks.Add(1) == 1 || c.leads }
		q := raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, PrevLogTerm: 1, Entries: entriesFrom(5, 6)}
		told, err := sendEntries(t, two[0], two[1], q, slices.Clone(c.answers)...)
		if !errors.Is(err, c.want) || told.PrevLogEntry != 4 {
			t.Errorf("%+v: %v, want %v; the last request was for entries after %d", c.answers, err, c.want, told.PrevLogEntry)
		}
	}
}

// A leader's Raft can consider entries committed before its own disk has them. That commit index is
// not sent.
func TestOnlySyncedEntriesAreSentAsCommitted(t *testing.T) {
	committed := uint64(0)
	o := &Transport{layer: newStreamLayer(Options{CommitIndex: func() uint64 { return committed }})}
	for _, c := range []struct{ known, sent, want uint64 }{{0, 7, 7}, {5, 7, 5}, {5, 4, 4}, {5, 0, 0}} {
		committed = c.known
		q := &raft.AppendEntriesRequest{LeaderCommitIndex: c.sent}
		o.boundSent(q)
		if q.LeaderCommitIndex != c.want {
			t.Errorf("%+v: got %d; want %d", c, q.LeaderCommitIndex, c.want)
		}
	}
}
