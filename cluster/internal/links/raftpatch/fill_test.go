package raftpatch

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A lagging member gets as many entries per message as fit, once it has acknowledged the preceding
// ones.
func TestMessagesAreFilled(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	log := entriesFrom(1, 5000)
	log[2999].Type = raft.LogConfiguration
	for _, e := range log[4000:] {
		e.Data = make([]byte, budgetMax/4)
	}
	a.layer.LastIndex = func() uint64 { return uint64(len(log)) }
	diskOf(a).entry = func(index uint64, e *raft.Log) error { *e = *log[index-1]; return nil }
	for _, c := range []struct{ before, own, want uint64 }{
		{100, 16, 16},           // it is not known yet whether its log matches
		{116, 16, fillEntries},  // now it is
		{2900, 16, 16},          // as after an election
		{2916, 16, 2999 - 2916}, // membership changes are not added
		{2999, 16, 1001 + 4},    // but Raft can send them; 1 MiB is reached
		{4004, 3, 4},
		{4008, 16, 4}, // and Raft's own entries count too
		{4012, 0, 4},  // as after a heartbeat with a commit index
	} {
		q := raft.AppendEntriesRequest{Term: 3, PrevLogEntry: c.before, PrevLogTerm: 1, LeaderCommitIndex: 5000}
		if c.own > 0 {
			q.Entries = log[c.before : c.before+c.own : c.before+c.own]
		}
		told, err := sendEntries(t, a, b, q, raft.AppendEntriesResponse{Term: 3, Success: true})
		if err != nil || uint64(len(told.Entries)) != c.want {
			t.Errorf("after entry %d, raft sends %d more, and b gets %d, want %d: %v",
				c.before, c.own, len(told.Entries), c.want, err)
		}
		for i, e := range told.Entries {
			if e.Index != c.before+uint64(i)+1 {
				t.Fatalf("entry %d is at the position of %d", e.Index, c.before+uint64(i)+1)
			}
		}
	}

	// A pipeline sends one message per append on the leader, so it is only for members that are
	// nearly caught up.
	_, err := a.AppendEntriesPipeline(testAddress("b").Server(), b.LocalAddr())
	if err != nil {
		t.Errorf("%d entries are missing: %v", 5000-4016, err)
	}
	a.layer.update(testAddress("b").Server(), func(c *followerState) { c.matched = 3000 })
	if _, err := a.AppendEntriesPipeline(testAddress("b").Server(), b.LocalAddr()); !errors.Is(err,
		raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("2000 entries are missing: %v", err)
	}
}

// After an election, a follower lacks entries, and the leader appends two. An fsync at the follower
// may take seconds, so it gets all of them at once.
func TestFollowerWritesOnceAfterAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		log := entriesFrom(1, 102)
		log[100].Term, log[100].Type, log[101].Term = 3, raft.LogNoop, 3
		began := time.Now()
		a.layer.LastIndex = func() uint64 {
			if time.Since(began) < takeoverWait/2 {
				return 101 // the takeover comes a moment after the noop
			}
			return 102
		}
		diskOf(a).entry = func(index uint64, e *raft.Log) error { *e = *log[index-1]; return nil }
		q := raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 100, PrevLogTerm: 1}
		if _, err := sendEntries(t, a, b, q,
			raft.AppendEntriesResponse{Term: 3, LastLog: 20, NoRetryBackoff: true}); err != nil {
			t.Fatal(err)
		}
		q = raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 20, PrevLogTerm: 1, Entries: log[20:36:36]}
		told, err := sendEntries(t, a, b, q, raft.AppendEntriesResponse{Term: 3, Success: true})
		if err != nil || len(told.Entries) != 82 {
			t.Errorf("the follower gets %d of 82 entries: %v", len(told.Entries), err)
		}
	})
}
