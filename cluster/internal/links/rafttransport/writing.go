package rafttransport

import (
	"bytes"
	"time"

	"github.com/hashicorp/raft"
)

// A follower writes entries in raft's main loop, which answers nothing else until they are on the disk. On a slow disk that takes longer than a leader
// waits for a sign of life. A leader that needs this follower for its majority would step down at each entry, though the follower stores them all. So
// here, as while a snapshot is being installed (install.go has the reasons why that is safe), the transport itself answers that leader's heartbeats.
//
// A disk that hangs altogether stops this node, and with it the answers: see package storage.

// busyShare is the part of a heartbeat timeout after which raft's main loop counts as busy. Until then, heartbeats wait for it, so that they confirm reads.
const busyShare = 4

// A writer is the leader whose entries raft may be writing. The zero writer is none.
type writer struct {
	term uint64
	id   []byte
}

// writerOf returns the writer while raft executes a request.
func writerOf(request any) writer {
	if q, ok := request.(*raft.AppendEntriesRequest); ok && len(q.Entries) > 0 {
		return writer{q.Term, q.ID}
	}
	return writer{}
}

// answer answers a request if it is a heartbeat of this leader.
func (w writer) answer(rpc raft.RPC) bool {
	if !isHeartbeatOf(w, rpc.Command) {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: w.term}, nil)
	return true
}

// isHeartbeatOf reports whether a request is a heartbeat of that leader, in the same term.
func isHeartbeatOf(w writer, request any) bool {
	q, ok := request.(*raft.AppendEntriesRequest)
	return ok && isHeartbeat(q) && q.Term == w.term && bytes.Equal(q.ID, w.id)
}

// forward returns when the main loop has taken a request; false if the transport was closed. While the loop is busy writing, heartbeats are answered
// here, and whatever else arrives is added to arrived.
func (t *Transport) forward(rpc raft.RPC) bool { return t.forwardOrAnswer(rpc, false) }

// forwardOrAnswer is forward for a request of a peer. If that is such a heartbeat itself, it need not reach the main loop.
func (t *Transport) forwardOrAnswer(rpc raft.RPC, ofPeer bool) bool {
	w := t.writer
	t.writer = writerOf(rpc.Command)
	var busy <-chan time.Time // never, if raft writes nothing
	if w.term > 0 {
		if t.busy == nil {
			t.busy = time.NewTimer(0)
		}
		t.busy.Reset(t.layer.HeartbeatTimeout / busyShare)
		defer t.busy.Stop()
		busy = t.busy.C
	}
	var incoming <-chan raft.RPC // once it is busy
	for {
		select {
		case t.requests <- rpc:
			return true
		case <-busy:
			if ofPeer && w.answer(rpc) {
				t.writer = w
				return true
			}
			incoming = t.incoming
		case next := <-incoming:
			if !w.answer(next) {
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
