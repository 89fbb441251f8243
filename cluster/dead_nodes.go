package cluster

import (
	"cmp"
	"context"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// A node that dies cannot report that its clients have disconnected, and its embedded clients and
// its agent die with it. Until their sessions expired, their waiters would be granted locks that
// stay idle, and their jobs' slots would stay claimed. So the leader reports those sessions, or the
// node itself does if it restarts before the leader notices. Both find them by their incarnation.
//
// A mistake is safe, because a report ends no hold. If it is omitted, the session expires. If it is
// wrong, the client's node undoes it (see reattach).

// streamChecksPerTimeout is how often, per heartbeat timeout, the leader checks the streams. Live
// nodes connect to a new leader before the first check.
const streamChecksPerTimeout = 4

// liveNodes is what one check of the leader's streams has found.
type liveNodes struct {
	nodes        []nodeHash // the leader, and the nodes that have a stream to it
	endedStreams uint64     // total so far
}

func (n *Node) liveNodes() liveNodes {
	ids, ended := n.server.Connected()
	live := liveNodes{nodes: []nodeHash{n.incarnation.node}, endedStreams: ended}
	for _, id := range ids {
		live.nodes = append(live.nodes, hashNodeID(id))
	}
	return live
}

func (l liveNodes) lacks(node nodeHash) bool { return !slices.Contains(l.nodes, node) }

// lostStreamSince reports whether a stream has ended or gone silent. The count reveals one that
// both began and ended between the two checks.
func (l liveNodes) lostStreamSince(earlier liveNodes) bool {
	return l.endedStreams != earlier.endedStreams || slices.ContainsFunc(earlier.nodes, l.lacks)
}

// reportDeadNodes is the leader.Dependent that reports the sessions of nodes without a stream:
// after the takeover, and whenever a stream is lost.
func (n *Node) reportDeadNodes(ctx context.Context, current *leader.Leader) {
	if current.Proposer == nil {
		return // this node does not lead
	}
	interval := n.cfg.HeartbeatTimeout / streamChecksPerTimeout
	aligned := cmp.Or(interval.Truncate(clock.Interval), interval) // shares the clock's wakeups
	var previous *liveNodes
	for delay := interval; wait.For(ctx, nil, delay); delay = wait.Tick(aligned) {
		live := n.liveNodes()
		if previous == nil || live.lostStreamSince(*previous) {
			view, err := n.readState(ctx, false)
			if err != nil {
				continue
			}
			// The read can take long, so check again. Keep the earlier count: a stream that has
			// ended meanwhile might have sessions that view lacks.
			live.nodes = n.liveNodes().nodes
			n.reportSessions(view, func(i incarnation) bool { return live.lacks(i.node) })
		}
		previous = &live
	}
}

// reportEarlierIncarnations reports the sessions that attached through this node before it
// restarted.
func (n *Node) reportEarlierIncarnations(ctx context.Context) {
	if n.awaitCaughtUp(ctx) {
		n.reportSessions(n.machine.View(), n.incarnation.replaces)
	}
}

// reportSessions reports a disconnect for each session of a dead incarnation that waits for a lock
// or claims a job's slot.
func (n *Node) reportSessions(view *fsm.View, isDead func(incarnation) bool) {
	for id, attach := range view.ClaimingAttachments {
		if isDead(incarnationOf(attach)) {
			n.reportDisconnect(id, attach, "")
		}
	}
}
