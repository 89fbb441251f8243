package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// These functions read Raft's state through the member table, so the parts that Raft needs can call
// them before it has started.

// leaderOfTerm returns Raft's term and its leader, if known.
func (n *Node) leaderOfTerm() (term uint64, id raft.ServerID, at raft.ServerAddress) {
	r := n.table.Raft()
	if r == nil {
		return 0, "", ""
	}
	term = r.CurrentTerm()
	at, id = raftpatch.LeaderOf(r)
	return term, id, at
}

// raftLeader returns the leader according to Raft, or the one that Raft is about to learn of.
func (n *Node) raftLeader() (id, address string) {
	if at := n.probedLeader.Load(); at != nil {
		return at.ID, at.Address
	}
	r := n.table.Raft()
	if r == nil {
		return "", ""
	}
	where, _ := raftpatch.LeaderOf(r)
	at := member.ParseServerAddress(where)
	return at.ID, at.Address
}

// leads reports whether this node is the leader in term. The state must be read before the term:
// see raftpatch/leading.go.
func (n *Node) leads(term uint64) bool {
	r := n.table.Raft()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
}

func (n *Node) commitIndex() uint64 {
	if r := n.table.Raft(); r != nil {
		return n.storage.Committed(r.CommitIndex())
	}
	return 0
}

// lastIndex returns the index of the last log entry.
func (n *Node) lastIndex() uint64 {
	if r := n.table.Raft(); r != nil {
		return r.LastIndex()
	}
	return 0
}
