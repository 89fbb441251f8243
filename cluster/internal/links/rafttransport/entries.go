package rafttransport

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/internal/wait"
)

// What hashicorp/raft v1.7.3 does otherwise than Raft when it appends entries, and how requests are
// changed so that it does the same.

// boundCommit has raft take for committed at most what a request shows to be as it is at the
// leader. In Raft, a follower takes for committed what the leader says is, as far as the entries of
// that request go (Ongaro's thesis, figure 3.1). raft goes to the end of its own log
// (findings/raft-commits-an-old-tail.sh):
//
//	a was the leader, and has an entry that nobody else has. b leads now, and has committed another one in its place. Its first request to a agrees
//	with a's log, but ends before that entry.
//
// a would apply an entry that was never committed: a release, say, after which it hands the lock to
// the next one.
func boundCommit(q *raft.AppendEntriesRequest) {
	q.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries)))
}

// boundSent keeps the commit index that this leader sends within what it has flushed itself.
func (t *Transport) boundSent(q *raft.AppendEntriesRequest) {
	if committed := t.layer.CommitIndex(); committed > 0 {
		q.LeaderCommitIndex = min(q.LeaderCommitIndex, committed)
	}
}

// skipSnapshot removes from a request what a snapshot of this node has: that was committed, so the
// leader has the same. raft knows the last entry of a snapshot only until it has stored the next
// one, and would then refuse whatever follows the snapshot:
//
//	a new member has installed one, and stored the entry after it. The answer is lost, and the leader sends that entry again.
//
// The leader would go back, entry by entry, to the same snapshot, and begin again, without an end.
func skipSnapshot(q *raft.AppendEntriesRequest, last uint64) {
	if isHeartbeat(q) || q.PrevLogEntry > last {
		return
	}
	q.PrevLogEntry, q.PrevLogTerm = 0, 0 // raft does not look for it
	for len(q.Entries) > 0 && q.Entries[0].Index <= last {
		q.Entries = q.Entries[1:]
	}
}

// errNotStored is the error for entries that a member has refused, though it has all before them: its disk is full.
const errNotStored = hashilog.Expected("this member has no room for the entries")

// notStored tells whether that is so.
func notStored(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) bool {
	return !a.Success && !a.NoRetryBackoff && a.Term <= q.Term
}

// roomInterval is the time between two attempts to send entries to a member whose disk is full.
const roomInterval = 500 * time.Millisecond

// roomWaitMax is how long entries are sent again to a member whose disk is full.
const roomWaitMax = 30 * time.Second

// appendEntries sends entries to a member. If its disk is full, it sends them again. raft would
// take the refusal for one because of what was before, and send older entries each time, until the
// member has none of them; and its pauses would grow as for a member that does not answer: see
// away.go. After roomWaitMax raft gets the refusal: it may have another cause, which only a
// snapshot mends.
func (t *Transport) appendEntries(id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if t.layer.follower(id).matched == q.PrevLogEntry || t.endsWithNoop(q) {
		t.fill(q)
	}
	send := func(q *raft.AppendEntriesRequest) error {
		*a = raft.AppendEntriesResponse{}
		return t.replicate(id, q.Term, func() error { return t.sender.AppendEntries(id, at, q, a) })
	}
	for began := time.Now(); ; {
		err := send(q)
		if err == nil && a.Success {
			t.layer.note(id, func(c *followerState) { c.matched = q.PrevLogEntry + uint64(len(q.Entries)) })
			t.noteStored(id, q)
		} else if err == nil && a.LastLog < q.PrevLogEntry { // raft sends what follows that entry next
			t.layer.note(id, func(c *followerState) { c.matched = a.LastLog })
		}
		if err != nil || !notStored(q, a) || time.Since(began) > roomWaitMax {
			return err
		}
		known := *q // meanwhile it hears what is committed of those that it has
		known.Entries, known.LeaderCommitIndex = nil, t.layer.CommitIndex()
		if err := send(&known); errors.Is(err, errDeposed) {
			return errNotStored
		} else if err != nil {
			return err
		}
		if !wait.For(t.layer.ctx, nil, roomInterval) {
			return raft.ErrTransportShutdown
		}
		c := t.layer.follower(id)
		if _, member := t.layer.Locate(id); !member || c.isHurried(t.layer.LastIndex()) {
			return errNotStored
		}
	}
}
