package raftpatch

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A follower has entries 1 to 5 of term 3, and Raft considers the first two committed. The leader
// of term 4 reports others as committed on another stream.
func TestLearn(t *testing.T) {
	for _, test := range []struct {
		says        string
		index, term uint64
		told        uint64 // the commit index that Raft gets; 0 for none
	}{
		{"an entry that is here", 4, 3, 4},
		{"one that raft knows of", 2, 3, 0},
		{"one that is not here yet", 6, 4, 0},
		{"one in whose place this node has another one", 5, 2, 0},
	} {
		t.Run(test.says, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTransports(t, "f")[0]
				f.layer.CommitIndex = func() uint64 { return 2 }
				diskOf(f).hasEntry = func(index, term uint64) bool { return index <= 5 && term == 3 }
				f.layer.Leader = func() (uint64, raft.ServerID, raft.ServerAddress) { return 4, "l", "l:1" }
				f.Learn(test.index, test.term)
				f.Learn(1, 3) // an earlier one arrives late
				synctest.Wait()
				var told uint64
				select {
				case rpc := <-f.Consumer():
					q := rpc.Command.(*raft.AppendEntriesRequest)
					told = q.LeaderCommitIndex
					if q.Term != 4 || q.PrevLogEntry != told || q.PrevLogTerm != 3 ||
						string(q.ID) != "l" || string(q.Addr) != "l:1" {
						t.Errorf("Raft got %+v; want term 4 from l at l:1, after entry %d of term 3", q, told)
					}
				default:
				}
				if told != test.told {
					t.Errorf("raft hears that %d is committed, not %d", told, test.told)
				}
				f.Close()
				synctest.Wait()
			})
		})
	}
}

// The entry arrives after the notification that it is committed. A deposed leader's entry at the
// same index is not committed.
func TestLearnFromEntries(t *testing.T) {
	for _, test := range []struct{ first, term, committed uint64 }{{6, 4, 7}, {7, 4, 7}, {8, 4, 1}, {4, 4, 1}, {6, 3, 1}} {
		l := learned{index: 7, term: 4}
		q := &raft.AppendEntriesRequest{PrevLogEntry: test.first - 1, LeaderCommitIndex: 1}
		for i := range uint64(3) {
			q.Entries = append(q.Entries, &raft.Log{Index: test.first + i, Term: test.term})
		}
		l.learnFrom(q)
		if q.LeaderCommitIndex != test.committed {
			t.Errorf("entries from %d on, of term %d: %d is committed", test.first, test.term, q.LeaderCommitIndex)
		}
	}
}
