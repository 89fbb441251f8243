package raftpatch

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A follower receives a snapshot, writes it to disk and restores its state in Raft's main loop,
// which handles nothing else in the meantime. In a three-voter cluster with one node down, the
// leader would lose contact with a quorum and step down, and no node could replace it, since the
// installing follower does not vote. So the transport itself responds to heartbeats from the leader
// whose snapshot is being installed.
//
// Unlike raft#695 (see Transport), this bypass is safe: the response changes nothing on this node,
// and reveals nothing about its term, vote or log. The leader treats any heartbeat response as
// contact, which extends its lease. The lease only determines when the leader steps down; entries
// are committed by the nodes that store them. The Success field only determines whether the
// response confirms leadership for reads (confirm.go), and it is false here, because this node has
// not checked its term. Heartbeats from another term or leader would change this node's state, so
// they wait for the main loop.

// dispatch forwards peers' requests to Raft's main loop in arrival order.
func (t *Transport) dispatch() {
	var waiting []raft.RPC // requests that arrived while Raft was busy
	for {
		var rpc raft.RPC
		waiting, t.deferred = append(waiting, t.deferred...), nil
		if len(waiting) > 0 {
			rpc, waiting = waiting[0], waiting[1:]
		} else {
			t.silence.start()
			select {
			case rpc = <-t.incoming:
			case <-t.learned.notify:
				t.silence.stop(nil, t.layer.HeartbeatTimeout)
				t.notifyRaft()
				continue
			case <-t.layer.ctx.Done():
				return
			}
		}
		t.silence.stop(rpc.Command, t.layer.HeartbeatTimeout)
		if snapshot, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
			waiting = append(waiting, t.install(snapshot, rpc)...)
			continue
		}
		t.presentAsVoter(rpc)
		switch q := rpc.Command.(type) {
		case *raft.TimeoutNowRequest:
			t.acceptTransfer(rpc)
			continue
		case *raft.AppendEntriesRequest:
			t.layer.elections.settle()
			if isHeartbeat(q) {
				t.layer.reportReceiving(&rpc)
			}
			t.learned.learnFrom(q)
			boundCommit(q)
			skipSnapshot(q, t.layer.Storage.SnapshotIndex())
			t.writing = t.writing || len(q.Entries) > 0
		}
		if !t.forwardOrRespond(rpc) {
			return
		}
		if _, vote := rpc.Command.(*raft.RequestVoteRequest); vote {
			t.voteDeferred.Store(false)
		}
	}
}

// install forwards a snapshot, waits until it is installed, and returns the requests that arrived
// in the meantime.
//
// It acknowledges a duplicate of a snapshot that this node already has without forwarding it. Raft
// would install it, however old, and discard the log. If a leader abandons a connection and resends
// the snapshot on another, the network might deliver the first attempt after entries that this node
// has since acknowledged, and those would no longer be on a quorum.
func (t *Transport) install(snapshot *raft.InstallSnapshotRequest, rpc raft.RPC) (waiting []raft.RPC) {
	reply, installed := rpc.RespChan, make(chan raft.RPCResponse, 1)
	data := &snapshotReader{Reader: rpc.Reader, layer: t.layer, leader: raft.ServerID(snapshot.ID)}
	rpc.Reader = data
	if !t.awaitWritten() {
		return nil
	}
	if t.layer.Storage.HasEntry(snapshot.LastLogIndex, snapshot.LastLogTerm) {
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
	return t.respondToHeartbeats(termLeader{snapshot.Term, snapshot.ID}, data, installed, reply)
}

// awaitWritten waits until Raft has written the entries that it has accepted, since the snapshot
// might cover them. Raft accepts the next request only then, and responds to an empty one with an
// error. awaitWritten returns false if the transport was closed.
func (t *Transport) awaitWritten() bool {
	if !t.writing {
		return true
	}
	t.writing = false
	return t.forward(raft.RPC{RespChan: make(chan raft.RPCResponse, 1)})
}

// respondToHeartbeats responds to the leader's heartbeats until its snapshot is installed. It
// returns the other requests that arrived in the meantime.
func (t *Transport) respondToHeartbeats(
	leader termLeader, data *snapshotReader, installed <-chan raft.RPCResponse, reply chan<- raft.RPCResponse,
) (waiting []raft.RPC) {
	waiting, t.deferred = t.deferred, nil
	for {
		select {
		case rpc := <-t.incoming:
			if !leader.respondToHeartbeat(rpc, !data.waiting.Load() || t.layer.isReceiving()) {
				waiting = append(waiting, rpc)
			}
		case response := <-installed:
			reply <- response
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
func (t *Transport) InstallSnapshot(
	id raft.ServerID, at raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	err := t.replicate(id, q.Term, func() error { return t.sender.InstallSnapshot(id, at, q, a, data) })
	if err == nil && a.Success {
		t.layer.update(id, func(c *followerState) { c.matched = q.LastLogIndex })
	}
	return err
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	t.boundSent(q)
	if t.withholds(id, q) {
		return errWithheld
	}
	if !isHeartbeat(q) {
		return t.appendEntries(id, at, q, a)
	}
	return t.heartbeat(id, at, q, a)
}

// heartbeat sends a heartbeat, and records what its outcome says about the member.
func (t *Transport) heartbeat(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	t.layer.paceHeartbeat(id)
	t.layer.elections.settle()
	late := time.AfterFunc(t.layer.HeartbeatTimeout/lateDivisor, func() { t.layer.missHeartbeat(id) })
	err := t.sender.AppendEntries(id, at, q, a)
	late.Stop()
	if err != nil {
		t.layer.missHeartbeat(id)
		return err
	}
	t.layer.update(id, func(c *followerState) {
		c.contact, c.heartbeatMissed = time.Now(), false
		c.release()
	})
	if a.NoRetryBackoff {
		t.layer.recordWorking(id)
	}
	return nil
}

// A snapshotReader reads a leader's snapshot. Like each write at the other end, each read must make
// progress within the timeout, or the leader's streams are closed: while this node waits for a
// leader that has vanished, it cannot vote for another.
type snapshotReader struct {
	io.Reader
	layer   *streamLayer
	leader  raft.ServerID
	waiting atomic.Bool // for the network, and not for the disk
}

func (r *snapshotReader) Read(b []byte) (int, error) {
	late := time.AfterFunc(r.layer.Timeout, func() {
		r.layer.Streams.closeIf(func(s *raftStream) bool { return s.peer == r.leader })
	})
	defer late.Stop()
	r.waiting.Store(true)
	defer r.waiting.Store(false)
	return r.Reader.Read(b)
}
