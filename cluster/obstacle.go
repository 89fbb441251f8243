package cluster

import (
	"cmp"

	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
)

// obstacle says why nothing is granted through this node, or returns "". Unlike Health, it ignores
// what only delays commands, such as catching up after an election: every change is sent to all of
// the node's clients.
func (n *Node) obstacle(hasLeader bool) string {
	if d := n.machine.Mismatch(); d != nil {
		return mismatchPrefix + d.Why.Error()
	}
	if err := n.lacksBackup(); err != nil {
		return err.Error()
	}
	if why := n.describeSuspension(); why != "" {
		return why
	}
	if hasLeader && (n.formed.Load() || n.identity.Record().Formed()) {
		return ""
	}
	why := n.reporter.waitReason()
	switch {
	case hasLeader:
		return cmp.Or(why, "the new cluster is waiting for a quorum of its initial members")
	case why == "":
		return leader.ErrNoLeader.Error()
	}
	return leader.ErrNoLeader.Error() + ": " + why
}
