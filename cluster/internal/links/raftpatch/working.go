package raftpatch

import (
	"time"

	"github.com/hashicorp/raft"
)

// A leader cannot tell a request that takes long from one that will never arrive. Only the follower
// can, so its responses to heartbeats say whether it is working on a request: receiving it over a
// thin link, writing it, or restoring a snapshot. They use the field NoRetryBackoff, which Raft
// ignores in such a response.
//
// While a member is working, no request to it times out (streams.go), and it has not stalled
// (stall.go). Raft's own deadlines depend only on a snapshot's size, so it would repeat a slow
// request indefinitely.

const (
	// A request trickles in if more of it arrives at least 1/trickleDivisor of a heartbeat timeout
	// after its first bytes. Those prove nothing: even a link that drops large packets passes them,
	// on every attempt.
	trickleDivisor = 4
	// That counts as work for 1/workingDivisor of a heartbeat timeout, in which the leader sends at
	// least one heartbeat.
	workingDivisor = 2
)

// received is called when bytes of a request arrive on a stream that the peer has dialed.
func (s *raftStream) received() {
	now := time.Since(s.layer.start)
	if !s.inRequest {
		s.inRequest, s.requestBegan = true, now
		return
	}
	//fault:slow-request-times-out false
	if now-s.requestBegan >= s.layer.HeartbeatTimeout/trickleDivisor {
		s.layer.trickled.Store(int64(now))
	}
}

// isReceiving reports whether a request is trickling in.
func (l *streamLayer) isReceiving() bool {
	return l.isRecent(&l.trickled, l.HeartbeatTimeout/workingDivisor)
}

// reportReceiving amends Raft's response to a heartbeat, if a request is trickling in.
func (l *streamLayer) reportReceiving(heartbeat *raft.RPC) {
	if !l.isReceiving() {
		return
	}
	reply, fromRaft := heartbeat.RespChan, make(chan raft.RPCResponse, 1)
	heartbeat.RespChan = fromRaft
	go func() {
		select {
		case r := <-fromRaft:
			if a, ok := r.Response.(*raft.AppendEntriesResponse); ok {
				a.NoRetryBackoff = true
			}
			reply <- r
		case <-l.ctx.Done():
		}
	}()
}

// recordWorking records that a member is working on a request, and gives the writes to it more
// time. They cannot wait again by themselves, because a TLS connection is broken after a timeout.
func (l *streamLayer) recordWorking(id raft.ServerID) {
	now := time.Now()
	l.update(id, func(c *followerState) {
		c.working = now
		c.steps++
	})
	for _, s := range l.Streams.list() {
		//fault:write-to-a-working-member-times-out false
		if s.peer == id {
			_ = s.SetWriteDeadline(now.Add(l.Timeout)) // it fails only if the stream is closed
		}
	}
}
