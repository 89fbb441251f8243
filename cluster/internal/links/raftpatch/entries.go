package raftpatch

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/internal/wait"
)

// hashicorp/raft v1.7.3 deviates from the Raft algorithm when it appends entries. The functions in
// this file adjust requests to compensate.

// boundCommit limits the commit index to the entries that the request proves to match the leader's
// log. In the Raft algorithm, a follower adopts the leader's commit index only up to the request's
// last entry (Ongaro's thesis, figure 3.1). hashicorp/raft adopts it up to the end of its own log
// (test/external/findings/raft-commits-an-old-tail.sh):
//
//	a was the leader, and has an entry that no other node has. b now leads, and has committed a
//	different entry at that index. Its first request to a matches a's log, but ends before that
//	entry.
//
// a would apply an entry that was never committed: for example a release, after which it would
// grant the lock to the next waiter.
func boundCommit(q *raft.AppendEntriesRequest) {
	q.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries)))
}

// boundSent keeps the commit index that this leader sends from covering entries that are not yet
// durable on a quorum.
func (t *Transport) boundSent(q *raft.AppendEntriesRequest) {
	if committed := t.layer.CommitIndex(); committed > 0 {
		q.LeaderCommitIndex = min(q.LeaderCommitIndex, committed)
	}
}

// skipSnapshot strips the entries that a local snapshot covers from a request. They are committed,
// so they match the leader's. Raft remembers a snapshot's last entry only until it stores the next
// one, and would then reject any request that directly follows the snapshot:
//
//	A new member has installed a snapshot and stored the next entry. The response is lost, and the
//	leader resends that entry.
//
// The leader would back up, entry by entry, to the same snapshot and start over, forever.
func skipSnapshot(q *raft.AppendEntriesRequest, last uint64) {
	if isHeartbeat(q) || q.PrevLogEntry > last {
		return
	}
	q.PrevLogEntry, q.PrevLogTerm = 0, 0 // Raft then skips the consistency check
	for len(q.Entries) > 0 && q.Entries[0].Index <= last {
		q.Entries = q.Entries[1:]
	}
}

// errNotStored is returned when a member rejects entries even though it has all preceding ones,
// which means that its disk is full.
const errNotStored = hashilog.Expected("this member has no room for the entries")

// notStored reports whether a response is such a rejection.
func notStored(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) bool {
	return !a.Success && !a.NoRetryBackoff && a.Term <= q.Term
}

// diskFullRetryInterval is the delay between attempts to send entries to a member whose disk is
// full.
const diskFullRetryInterval = 500 * time.Millisecond

// diskFullRetryMax is how long those attempts continue.
const diskFullRetryMax = 30 * time.Second

// appendEntries sends entries to a member, and retries while the member's disk is full. Raft would
// mistake the rejection for a log mismatch and send ever older entries, backing off as it does for
// an unreachable member (see backoff.go). After diskFullRetryMax, Raft does get the rejection,
// since it might have another cause that only a snapshot can repair.
func (t *Transport) appendEntries(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	if c := t.layer.follower(id); c.matched == q.PrevLogEntry || t.endsWithNoop(q) {
		t.fill(id, q)
	} else {
		trim(q, c.budget())
	}
	send := func(q *raft.AppendEntriesRequest) error {
		*a = raft.AppendEntriesResponse{}
		return t.replicate(id, q.Term, func() error { return t.sender.AppendEntries(id, at, q, a) })
	}
	for began := time.Now(); ; {
		err := send(q)
		if err == nil {
			t.layer.update(id, func(c *followerState) { c.recordResponse(q, a) })
		}
		if err != nil || !notStored(q, a) || time.Since(began) > diskFullRetryMax {
			return err
		}
		known := *q // meanwhile, keep the member's commit index current
		known.Entries, known.LeaderCommitIndex = nil, t.layer.CommitIndex()
		if err := send(&known); errors.Is(err, errDeposed) {
			return errNotStored
		} else if err != nil {
			return err
		}
		if !wait.For(t.layer.ctx, nil, diskFullRetryInterval) {
			return raft.ErrTransportShutdown
		}
		c := t.layer.follower(id)
		if _, member := t.layer.Locate(id); !member || c.isHurried(t.layer.LastIndex()) {
			return errNotStored
		}
	}
}

// recordResponse records a member's response to a request that is not a heartbeat.
func (c *followerState) recordResponse(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) {
	if a.Success {
		c.matched = q.PrevLogEntry + uint64(len(q.Entries))
		c.recordStored(q)
		return
	}
	c.steps++ // Raft searches for the last entry that matches
	c.full = notStored(q, a)
	if a.LastLog < q.PrevLogEntry { // Raft continues after that entry
		c.matched = a.LastLog
	}
}
