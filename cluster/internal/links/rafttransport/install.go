package rafttransport

import (
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// A follower receives a snapshot, writes it to disk and restores its state in raft's main loop, which
// answers nothing else until that is done. In a cluster of three voters with one down, the leader would
// then hear from no majority and step down, and nobody could replace it, since the installing follower
// does not vote. So the transport itself answers the heartbeats of the leader whose snapshot is being
// installed.
//
// This does not bypass the main loop in the way of raft#695 (see Transport): the response changes
// nothing on this node, and says nothing about its term, vote or log. raft's leader treats any response
// to a heartbeat as a sign of life, which extends its lease. The lease only decides when the leader
// steps down; entries are committed by the nodes that have stored them. The field Success decides only
// whether the response confirms the leader for reads (confirm.go). It is false here, because this node has not looked at its term.
// Heartbeats of another term or leader would change the state of this node, and wait for the main loop.
//
// From the response, the leader's transport learns that the snapshot is still being installed, and
// waits. raft's own deadline depends on the size of the snapshot only. If restoring took longer, raft
// would send the same snapshot again and again.

// dispatch forwards the requests of peers to raft's main loop, in the order of their arrival.
func (t *Transport) dispatch() {
	var waiting []raft.RPC // requests that arrived while raft was busy
	for {
		var rpc raft.RPC
		waiting, t.arrived = append(waiting, t.arrived...), nil
		if len(waiting) > 0 {
			rpc, waiting = waiting[0], waiting[1:]
		} else {
			select {
			case rpc = <-t.incoming:
			case <-t.learned.news:
				t.tellRaft()
				continue
			case <-t.layer.ctx.Done():
				return
			}
		}
		if snapshot, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
			waiting = append(waiting, t.install(snapshot, rpc)...)
			continue
		}
		t.present(rpc)
		switch q := rpc.Command.(type) {
		case *raft.TimeoutNowRequest:
			t.takeOver(t.stalls.patience/2, rpc)
			continue
		case *raft.AppendEntriesRequest:
			t.layer.elections.settle()
			t.learned.learnFrom(q)
			boundCommit(q)
			skipSnapshot(q, t.layer.SnapshotIndex())
			t.writing = t.writing || len(q.Entries) > 0
		}
		if !t.forwardOrAnswer(rpc, true) {
			return
		}
		if _, vote := rpc.Command.(*raft.RequestVoteRequest); vote {
			t.asked.Store(false)
		}
	}
}

// install forwards a snapshot, and returns when it is installed, with the requests that have arrived
// meanwhile.
//
// A copy of a snapshot that this node already has is answered here. raft would install it, however old
// it is, and discard the log. If a leader gives up a connection and sends the snapshot on another, the
// network may deliver the first copy after entries that this node has acknowledged since: a majority
// would no longer have them.
func (t *Transport) install(snapshot *raft.InstallSnapshotRequest, rpc raft.RPC) (waiting []raft.RPC) {
	answer, installed := rpc.RespChan, make(chan raft.RPCResponse, 1)
	rpc.Reader = timeoutReader{rpc.Reader, t.layer, raft.ServerID(snapshot.ID)}
	if !t.awaitWritten() {
		return nil
	}
	if t.layer.HasEntry(snapshot.LastLogIndex, snapshot.LastLogTerm) {
		go func() {
			_, err := io.Copy(io.Discard, rpc.Reader) // the next request follows it on the stream
			rpc.Respond(&raft.InstallSnapshotResponse{Term: snapshot.Term, Success: err == nil}, err)
		}()
		return nil
	}
	rpc.RespChan = installed
	if !t.forward(rpc) {
		return nil
	}
	return t.answerHeartbeats(snapshot, installed, answer)
}

// awaitWritten waits until raft has written the entries that it has taken: they may be what the snapshot has. raft takes the next request only then,
// and answers one that is empty with an error. It returns false if the transport was closed.
func (t *Transport) awaitWritten() bool {
	if !t.writing {
		return true
	}
	t.writing = false
	return t.forward(raft.RPC{RespChan: make(chan raft.RPCResponse, 1)})
}

// answerHeartbeats answers the leader's heartbeats until its snapshot is installed. It returns the
// other requests that have arrived meanwhile.
func (t *Transport) answerHeartbeats(snapshot *raft.InstallSnapshotRequest, installed <-chan raft.RPCResponse, answer chan<- raft.RPCResponse) (waiting []raft.RPC) {
	leader := writer{snapshot.Term, snapshot.ID}
	waiting, t.arrived = t.arrived, nil
	for {
		select {
		case rpc := <-t.incoming:
			if !leader.answer(rpc) {
				waiting = append(waiting, rpc)
			}
		case response := <-installed:
			answer <- response
			return waiting
		case <-t.layer.ctx.Done():
			return nil
		}
	}
}

func isHeartbeat(q *raft.AppendEntriesRequest) bool {
	return q.PrevLogEntry == 0 && len(q.Entries) == 0 && q.LeaderCommitIndex == 0
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.replicate(id, q.Term, func() error { return t.sender.InstallSnapshot(id, at, q, a, data) })
	if err == nil && a.Success {
		t.layer.note(id, func(c *followerState) { c.matched = q.LastLogIndex })
	}
	return err
}

// AppendEntries implements raft.Transport. It notes when a member is installing a snapshot. Such a
// member answers heartbeats with Success false in the same term; a main loop refuses only
// heartbeats of earlier terms.
func (t *Transport) AppendEntries(id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	t.boundSent(q)
	if t.withholds(id, q) {
		return errWithheld
	}
	if !isHeartbeat(q) {
		return t.appendEntries(id, at, q, a)
	}
	t.layer.elections.settle()
	err := t.sender.AppendEntries(id, at, q, a)
	if err != nil {
		return err
	}
	t.layer.note(id, func(c *followerState) {
		c.release()
		if !a.Success && a.Term == q.Term {
			c.installing = time.Now()
		}
	})
	return nil
}

// A timeoutReader reads the snapshot of a leader. Like each write at the other end, each read must
// make progress within the timeout. Otherwise the leader's streams are closed: while this node
// waits for a leader that has vanished, it cannot vote for another.
type timeoutReader struct {
	io.Reader
	layer  *streamLayer
	leader raft.ServerID
}

func (r timeoutReader) Read(b []byte) (int, error) {
	late := time.AfterFunc(r.layer.Timeout, func() { r.layer.closeStreams(func(s *raftStream) bool { return s.peer == r.leader }) })
	defer late.Stop()
	return r.Reader.Read(b)
}
