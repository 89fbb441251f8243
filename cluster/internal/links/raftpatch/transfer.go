package raftpatch

import (
	"cmp"

	"github.com/hashicorp/raft"
)

// A sentTimeout is a transfer's only TimeoutNow request.
type sentTimeout struct {
	done chan struct{} // closed once err is set
	err  error
}

// TimeoutNow implements raft.Transport. It is sent only in the term in which Hurry was called: in a
// later term, the successor would depose a leader that is unrelated to the transfer. And it is sent
// only once, or a successor that has won would campaign again. Later calls share its outcome.
func (t *Transport) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse,
) error {
	sent := &sentTimeout{done: make(chan struct{})}
	var before followerState
	t.layer.update(id, func(c *followerState) {
		before = *c
		c.told = cmp.Or(c.told, sent)
	})
	if before.told != nil {
		<-before.told.done
		return cmp.Or(before.told.err, t.sender.check(before.term))
	}
	defer close(sent.done)
	sent.err = t.sender.TimeoutNow(id, at, before.term, q, a)
	return sent.err
}

// Abdicate tells the successor of a transfer to campaign, if it has stored this leader's whole log.
// Call it after Hurry. Raft would do that from its main loop, which a slow disk blocks for seconds:
// just when the transfer is most urgent. Like any election, this one is safe at any time.
func (t *Transport) Abdicate(id raft.ServerID, at raft.ServerAddress) {
	if t.Stored(id) < t.layer.LastIndex() {
		return
	}
	q := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	_ = t.TimeoutNow(id, at, &q, new(raft.TimeoutNowResponse)) // Raft's own call reports a failure
}

// recordStored records that a member has acknowledged a request, so the entries are on its disk.
func (c *followerState) recordStored(q *raft.AppendEntriesRequest) {
	if len(q.Entries) == 0 {
		return
	}
	c.steps++
	c.full = false
	c.growBudget()
	if last := q.Entries[len(q.Entries)-1].Index; q.Term > c.storedTerm || q.Term == c.storedTerm && last > c.stored {
		c.storedTerm, c.stored = q.Term, last
	}
}

// Stored returns the last entry that a member has acknowledged to this node in the current term, or
// 0.
func (t *Transport) Stored(id raft.ServerID) uint64 {
	term, _, _ := t.layer.Leader()
	if member := t.layer.follower(id); member.storedTerm == term {
		return member.stored
	}
	return 0
}
