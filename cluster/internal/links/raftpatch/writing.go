package raftpatch

import (
	"bytes"
	"time"

	"github.com/hashicorp/raft"
)

// A follower writes entries in Raft's main loop, which handles nothing else until they are durable.
// Suppose that the leader needs this follower for its quorum, and that an fsync here takes longer
// than the leader's lease. The leader sends an entry, its heartbeats queue behind the fsync, and it
// steps down, even though the follower stores every entry.
//
// So while the main loop is busy with a leader's entries, the transport itself responds to that
// leader's heartbeats, as it does during a snapshot installation (install.go explains why this is
// safe). All other requests wait for the main loop, in order.
//
// A disk that hangs completely stops this node, and with it these responses; see package storage.

// Raft's main loop is considered busy after 1/busyDivisor of a heartbeat timeout. Until then
// heartbeats wait for it, so that they can confirm reads.
const busyDivisor = 4

// A termLeader is the leader of one term. The zero value means none.
type termLeader struct {
	term uint64
	id   []byte
}

// senderOfEntries returns the leader that sent a request with entries, or none for other requests.
func senderOfEntries(request any) termLeader {
	if q, ok := request.(*raft.AppendEntriesRequest); ok && len(q.Entries) > 0 {
		return termLeader{q.Term, q.ID}
	}
	return termLeader{}
}

// respondToHeartbeat responds to rpc if it is a heartbeat from l, and reports whether it did.
// working says whether this node makes progress with l's request; see working.go.
func (l termLeader) respondToHeartbeat(rpc raft.RPC, working bool) bool {
	if !isHeartbeatFrom(l, rpc.Command) {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: l.term, NoRetryBackoff: working}, nil)
	return true
}

// isHeartbeatFrom reports whether a request is a heartbeat from that leader, in the same term.
func isHeartbeatFrom(l termLeader, request any) bool {
	q, ok := request.(*raft.AppendEntriesRequest)
	return ok && isHeartbeat(q) && q.Term == l.term && bytes.Equal(q.ID, l.id)
}

// forward returns once the main loop has accepted a request, or false if the transport was closed.
func (t *Transport) forward(rpc raft.RPC) bool {
	accepted, busy := t.forwardUnlessBusy(rpc)
	if busy {
		return t.forwardWhileBusy(rpc)
	}
	return accepted
}

// forwardOrRespond is forward for a peer's request. If that is itself a heartbeat that the
// transport can respond to, it need not reach a busy main loop.
func (t *Transport) forwardOrRespond(rpc raft.RPC) bool {
	accepted, busy := t.forwardUnlessBusy(rpc)
	if busy {
		return t.writingFor.respondToHeartbeat(rpc, true) || t.forwardWhileBusy(rpc)
	}
	return accepted
}

// forwardUnlessBusy waits until the main loop accepts a request or is considered busy. Both results
// are false if the transport was closed.
func (t *Transport) forwardUnlessBusy(rpc raft.RPC) (accepted, busy bool) {
	var timeout <-chan time.Time // nil unless Raft might be writing
	if t.writingFor.term > 0 {
		if t.busyTimer == nil {
			t.busyTimer = time.NewTimer(0)
		}
		t.busyTimer.Reset(t.layer.HeartbeatTimeout / busyDivisor)
		defer t.busyTimer.Stop()
		timeout = t.busyTimer.C
	}
	sender := senderOfEntries(rpc.Command) // read before Raft owns the request
	select {
	case t.requests <- rpc:
		t.writingFor = sender
		return true, false
	case <-timeout:
		return false, true
	case <-t.layer.ctx.Done():
		return false, false
	}
}

// forwardWhileBusy is forward for a busy main loop. Meanwhile it responds to the leader's
// heartbeats, and defers other incoming requests.
func (t *Transport) forwardWhileBusy(rpc raft.RPC) bool {
	sender := senderOfEntries(rpc.Command)
	for {
		select {
		case t.requests <- rpc:
			t.writingFor = sender
			return true
		case next := <-t.incoming:
			if !t.writingFor.respondToHeartbeat(next, true) {
				t.deferRequest(next)
			}
		case <-t.layer.ctx.Done():
			return false
		}
	}
}

// deferRequest keeps a request for dispatch, which forwards it after the current one.
func (t *Transport) deferRequest(rpc raft.RPC) {
	t.deferred = append(t.deferred, rpc)
	if _, vote := rpc.Command.(*raft.RequestVoteRequest); vote {
		t.voteDeferred.Store(true)
	}
}
