package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/internal/wait"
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

// Raft learns of a new leader in its main loop, and only after it has finished the write in
// progress and stored its vote. On a very slow disk that takes many seconds, during which this
// node's clients would lose their leases, although the cluster has a healthy leader. So such a node
// takes the leader from the probes until Raft has caught up. That only directs commands and reads,
// which a node that does not lead refuses.

// leadingTerm returns the term in which this node leads, or 0.
func (n *Node) leadingTerm() uint64 {
	if term := n.raft.CurrentTerm(); n.leads(term) {
		return term
	}
	return 0
}

// followProbes is called with the voter that claims to lead in the highest term, or with zeros.
func (n *Node) followProbes(who member.Ref, term uint64) {
	own, known, _ := n.leaderOfTerm()
	behind := term > own || term == own && known == ""
	if behind && term > 0 && (n.waitsForDisk() || n.probedLeader.Load() != nil) {
		if at, located := n.locate(who.Server()); located {
			n.probedLeader.Store(&at)
			n.leadership.Yield(func() bool { return n.raft.CurrentTerm() <= term })
			return
		}
	}
	if n.probedLeader.Swap(nil) != nil {
		n.leadership.Publish()
	}
}

// waitsForDisk reports whether Raft might be waiting for a write, or is between two slow ones.
func (n *Node) waitsForDisk() bool {
	var own placement.LatencyReport // as the prober would send it
	n.completeReport(&own)
	return n.storage.Writing() || own.Write > wait.Beat
}
