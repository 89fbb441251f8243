package rafttransport

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A node whose disk is low gives up the leadership. It must not get it back from another node that does
// the same, and a node that cannot write its log must not become the leader: it would depose one that
// can, and then commit nothing.

var (
	errDiskLow  = errors.New("the disk of this node is nearly full: another one should lead")
	errDiskFull = errors.New("this node does not campaign: its disk is full")
	// It may run on a copy of another's data directory. Those who know that member would refuse it, but others may not have heard of it yet.
	errMisplaced = errors.New("this node does not campaign: it is not at its address")
)

// RequestPreVote implements raft.WithPreVote. A candidate asks for these votes first.
func (t *Transport) RequestPreVote(id raft.ServerID, at raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	if t.layer.DiskFull() {
		return errDiskFull
	}
	if t.layer.Misplaced() {
		return errMisplaced
	}
	t.layer.elections.prepare()
	err := t.NetworkTransport.RequestPreVote(id, at, q, a)
	if err == nil && a.Granted {
		t.layer.elections.promised(id, q.Term)
	}
	return err
}
