package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
)

// Replication has stalled if it makes no progress for stallCommits times the recent commit time,
// and at least for stallTimeouts heartbeat timeouts and stallMin. With the election that follows,
// that fits twice into what a lease at the default TTL can spare.
const (
	stallCommits  = 4
	stallTimeouts = 2
	stallMin      = time.Second
)

// connectTimeouts is how many more heartbeat timeouts a new leader's followers have to open their
// streams. That takes five round trips, and clients compete with them for its CPU.
const connectTimeouts = 2

// watchReplication is the leader.Dependent that makes way for another leader if this one's entries
// reach no quorum. Package raftpatch has the rule.
func (n *Node) watchReplication(ctx context.Context, current *leader.Leader) {
	if current.Proposer == nil {
		return
	}
	connected := n.now() + connectTimeouts*n.cfg.HeartbeatTimeout
	watch := n.raftTransport.WatchStalls()
	watch.ReachedByOthers = n.reachedByOthers
	watch.Forwarded = func(id raft.ServerID) time.Duration {
		return max(n.server.LastContact(member.ParseRef(string(id))), min(n.now(), connected))
	}
	for wait.For(ctx, nil, wait.Tick(wait.Beat)) {
		lasted, voters := watch.Observe(wait.Beat)
		patience := max(stallCommits*n.commits.median(n.now()), stallTimeouts*n.cfg.HeartbeatTimeout, stallMin)
		//fault:stalled-leader-stays true
		if lasted < patience<<n.prober.LastMove().StallsBefore(lasted) {
			continue
		}
		var ids []string
		for _, id := range voters {
			ids = append(ids, member.ParseRef(string(id)).ID)
		}
		n.makeWay(lasted, fmt.Sprintf("entries for %s, or their commands, have been stuck for %v, although heartbeats "+
			"pass: check the network, starting with its MTU", strings.Join(ids, ", "), lasted))
	}
}

// reachedByOthers reports whether another voter has recently probed a voter.
func (n *Node) reachedByOthers(id raft.ServerID) bool {
	for from, report := range n.prober.Reports() {
		if _, linked := report.Links[member.ParseRef(string(id)).ID]; linked && from != n.cfg.ID {
			return true
		}
	}
	return false
}

// makeWay gives up the leadership without a transfer, after a stall that has lasted this long.
func (n *Node) makeWay(lasted time.Duration, why string) {
	n.cfg.Logger.Warn("making way for another leader", "why", why)
	n.counters.stalls.Add(1)
	n.prober.RecordStall(lasted)
	n.raftTransport.MakeWay(n.leadingTerm())
}

// stalled reports whether this node's clients are better off at another node: its disk has stalled,
// it has just made way, or its commands do not reach a leader whose heartbeats it hears. If the
// leader is silent altogether, no other follower can do more.
func (n *Node) stalled() bool {
	cannotForward := n.link.Unanswered() && n.raftTransport.Silence() < n.cfg.HeartbeatTimeout/2
	return n.storage.Stalled() || n.raftTransport.HoldsBack() || cannotForward
}
