package raftpatch

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A node that is low on disk space gives up leadership, and must not get it back from another node
// that does the same. A node that cannot write its log must not become leader: it would depose one
// that can, and then commit nothing.

var (
	errDiskLow  = errors.New("this node's disk is nearly full: another node should lead")
	errDiskFull = errors.New("this node does not campaign: its disk is full")
	// The node might be running on a copy of another's data directory. Nodes that know that member
	// would refuse it, but others might not know the member yet.
	errMisplaced = errors.New("this node does not campaign: it is not at its configured address")
)

// RequestPreVote implements raft.WithPreVote. Pre-votes are the first step of a campaign.
func (t *Transport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse,
) error {
	if t.layer.Storage.Space().Full {
		return errDiskFull
	}
	if t.layer.Misplaced() {
		return errMisplaced
	}
	t.layer.elections.prepare()
	err := t.NetworkTransport.RequestPreVote(id, at, q, a)
	if err == nil && a.Granted {
		t.layer.elections.preVoteGranted(id, q.Term)
	}
	return err
}
