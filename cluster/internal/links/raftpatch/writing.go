package raftpatch

import (
	"bytes"
	"time"

	"github.com/hashicorp/raft"
)

// A follower writes entries in Raft's main loop, which handles nothing else until they are durable.
// On a slow disk that takes longer than the leader's lease, so a leader that needs this follower
// for its quorum would step down on every entry, even though the follower stores them all. So the
// transport itself responds to that leader's heartbeats, as it does during a snapshot installation
// (install.go explains why this is safe).
//
// A disk that hangs completely stops this node, and with it these responses; see package storage.

// Raft's main loop is considered busy after 1/busyDivisor of a heartbeat timeout. Until then
// heartbeats wait for it, so that they can confirm reads.
const busyDivisor = 4

// A writer is the leader whose entries Raft might be writing. The zero value means none.
type writer struct {
	term uint64
	id   []byte
}

// requestWriter returns the writer while Raft handles the given request.
func requestWriter(request any) writer {
	if q, ok := request.(*raft.AppendEntriesRequest); ok && len(q.Entries) > 0 {
		return writer{q.Term, q.ID}
	}
	return writer{}
}

// respond responds to rpc if it is a heartbeat from this leader, and reports whether it did.
func (w writer) respond(rpc raft.RPC) bool {
	if !isHeartbeatFrom(w, rpc.Command) {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: w.term}, nil)
	return true
}

// isHeartbeatFrom reports whether a request is a heartbeat from that leader, in the same term.
func isHeartbeatFrom(w writer, request any) bool {
	q, ok := request.(*raft.AppendEntriesRequest)
	return ok && isHeartbeat(q) && q.Term == w.term && bytes.Equal(q.ID, w.id)
}

// forward returns once the main loop has accepted a request, or false if the transport was closed.
// While the loop is busy writing, forward responds to heartbeats itself, and queues other requests
// in arrived.
func (t *Transport) forward(rpc raft.RPC) bool { return t.forwardOrRespond(rpc, false) }

// forwardOrRespond is forward for a peer's request. If that is itself such a heartbeat, it need not
// reach the main loop.
func (t *Transport) forwardOrRespond(rpc raft.RPC, fromPeer bool) bool {
	w := t.writer
	t.writer = requestWriter(rpc.Command)
	var busy <-chan time.Time // nil unless Raft is writing
	if w.term > 0 {
		if t.busy == nil {
			t.busy = time.NewTimer(0)
		}
		t.busy.Reset(t.layer.HeartbeatTimeout / busyDivisor)
		defer t.busy.Stop()
		busy = t.busy.C
	}
	var incoming <-chan raft.RPC // nil until Raft is busy
	for {
		select {
		case t.requests <- rpc:
			return true
		case <-busy:
			if fromPeer && w.respond(rpc) {
				t.writer = w
				return true
			}
			incoming = t.incoming
		case next := <-incoming:
			if !w.respond(next) {
				t.arrived = append(t.arrived, next)
				if _, vote := next.Command.(*raft.RequestVoteRequest); vote {
					t.asked.Store(true)
				}
			}
		case <-t.layer.ctx.Done():
			return false
		}
	}
}
