package rafttransport

import "github.com/hashicorp/raft"

// TimeoutNow implements raft.Transport. It is sent only in the term in which Hurry was called: in a
// later term, the successor would depose a leader that is unrelated to the transfer. And it is sent
// only once, or a successor that has won would campaign again.
func (t *Transport) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse,
) error {
	var before followerState
	t.layer.update(id, func(c *followerState) {
		before = *c
		c.told = true
	})
	if before.told {
		return t.sender.check(before.term)
	}
	return t.sender.TimeoutNow(id, at, before.term, q, a)
}

// Abdicate tells the successor of a transfer to campaign, if it has stored this leader's whole log.
// Call it after Hurry. Raft would do that from its main loop, which a slow disk blocks for seconds:
// just when the transfer is most urgent. Like any election, this one is safe at any time.
func (t *Transport) Abdicate(id raft.ServerID, at raft.ServerAddress) {
	if t.Stored(id) < t.layer.LastIndex() {
		return
	}
	q := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	_ = t.TimeoutNow(id, at, &q, new(raft.TimeoutNowResponse)) // on failure, the transfer times out
}
