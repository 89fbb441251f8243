package raftpatch

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// Raft limits a message only by its number of entries, and the limit must be low because an entry
// can be 256 KiB (storage.RaftOptions). A pipeline sends one message per append on the leader, or
// one every 50 to 100 ms when the leader is idle. A lagging follower would catch up at only 215
// entries per second, and if its acknowledgment is needed to commit, nothing is appended in the
// meantime.
//
// So a message to a member whose log probably matches is filled with as many further entries as
// fit its budget (budget.go). Raft continues after the request's last entry, regardless of which
// side added it.

const (
	// fillEntries limits the number of entries, because the follower's main loop blocks if its
	// state machine is 2,048 entries behind.
	fillEntries = 1024
	// takeoverWait limits how long a no-op waits for the takeover entry, which takes a millisecond,
	// or a few on a busy host.
	takeoverWait = 20 * time.Millisecond
)

// fill trims a request to a member's budget, or extends it with the entries that follow it. It
// stops before a membership change, which might have to be withheld; see withholds.
//
// A leader starts its term with two entries: Raft's no-op and, shortly afterwards, its takeover,
// before which it serves no clients. The no-op waits for the takeover, so that the two cost a
// follower one fsync.
func (t *Transport) fill(to raft.ServerID, q *raft.AppendEntriesRequest) {
	budget := t.layer.follower(to).budget()
	t.fillUpTo(budget, q)
	for began := time.Now(); t.endsWithNoop(q) && time.Since(began) < takeoverWait; {
		if !wait.For(t.layer.ctx, nil, takeoverWait/20) || !t.layer.Leads(q.Term) {
			return
		}
		t.fillUpTo(budget, q)
	}
}

func (t *Transport) fillUpTo(budget int, q *raft.AppendEntriesRequest) {
	last, size := t.layer.LastIndex(), trim(q, budget)
	for next := q.PrevLogEntry + uint64(len(q.Entries)) + 1; next <= last && size < budget &&
		len(q.Entries) < fillEntries; next++ {
		e := new(raft.Log)
		if t.layer.Storage.Entry(next, e) != nil || e.Type == raft.LogConfiguration {
			return
		}
		q.Entries, size = append(q.Entries, e), size+len(e.Data)+entryOverhead
	}
}

// endsWithNoop reports whether a request's last entry is the first entry of its term.
func (t *Transport) endsWithNoop(q *raft.AppendEntriesRequest) bool {
	n := len(q.Entries)
	return n > 0 && q.Entries[n-1].Type == raft.LogNoop && q.Entries[n-1].Term == q.Term
}

// isCaughtUp reports whether a member is at most one message behind, as far as this node knows.
func (t *Transport) isCaughtUp(id raft.ServerID) bool {
	return t.layer.LastIndex() <= t.layer.follower(id).matched+fillEntries
}
