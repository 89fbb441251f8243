package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/probe"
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
// reach no quorum. Package raftpatch has the rule. It also maintains Node.starved.
func (n *Node) watchReplication(ctx context.Context, current *leader.Leader) {
	if current.Proposer == nil {
		n.awaitStream(ctx, current)
		return
	}
	defer n.starved.Store(nil)
	connected := n.now() + connectTimeouts*n.cfg.HeartbeatTimeout
	watch := n.raftTransport.WatchStalls()
	watch.ReachedByOthers = n.reachedByOthers
	watch.Alive = func(id raft.ServerID) bool {
		return slices.Contains(n.server.Alive(), member.ParseRef(string(id)).ID)
	}
	watch.Forwarded = func(id raft.ServerID) time.Duration {
		return max(n.server.LastContact(member.ParseRef(string(id))), min(n.now(), connected))
	}
	for wait.For(ctx, nil, wait.Tick(wait.Beat)) {
		lasted, voters := watch.Observe(wait.Beat)
		patience := max(stallCommits*n.commits.median(n.now()), stallTimeouts*n.cfg.HeartbeatTimeout, stallMin)
		n.starved.Store(new(watch.Starved(patience)))
		//fault:stalled-leader-stays true
		if lasted < patience<<n.prober.LastMove().StallsBefore(lasted) {
			continue
		}
		var ids []string
		for _, id := range voters {
			ids = append(ids, member.ParseRef(string(id)).ID)
		}
		n.makeWay(lasted, ids, fmt.Sprintf("entries for %s, or their commands, have been stuck for %v, although heartbeats "+
			"pass: check the network, starting with its MTU", strings.Join(ids, ", "), lasted))
	}
}

// awaitStream sets Node.unconnected while this follower's first stream to a leader is overdue.
func (n *Node) awaitStream(ctx context.Context, to *leader.Leader) {
	defer n.unconnected.Store(false)
	due := n.now() + connectTimeouts*n.cfg.HeartbeatTimeout + stallMin
	for to.ID != "" && wait.For(ctx, nil, wait.Tick(wait.Beat)) && !n.link.Connected() {
		//fault:unconnected-follower-keeps-clients skip
		n.unconnected.Store(n.now() > due)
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

// A starvation is a result of raftpatch.StallWatch.Starved.
type starvation = map[raft.ServerID]time.Duration

// starvedFor returns how long a member has been unable to store this leader's entries, or 0 if that
// is too short for a stall.
func (n *Node) starvedFor(who member.Ref) time.Duration {
	if all := n.starved.Load(); all != nil {
		return (*all)[who.Server()]
	}
	return 0
}

// makeWay gives up the leadership without a transfer, after a stall that has lasted this long for
// the starved voters.
func (n *Node) makeWay(lasted time.Duration, starved []string, why string) {
	n.cfg.Logger.Warn("making way for another leader", "why", why)
	n.counters.stalls.Add(1)
	term := n.leadingTerm()
	way := probe.Way{Term: term}
	if 2*len(starved) > len(n.members.Voters()) { // otherwise the election needs a longer log, which must win
		way.For = starved
	}
	n.prober.RecordStall(lasted, way)
	n.raftTransport.MakeWay(term)
}

// joinLeader makes way together with the leader of a term. It returns false if that is too late.
func (n *Node) joinLeader(term uint64) bool {
	//fault:neighbor-succeeds-stalled-leader true
	if n.raft.CurrentTerm() != term {
		return false
	}
	n.cfg.Logger.Warn("making way for another leader", "why", "the leader's entries reach this node, but no quorum")
	n.raftTransport.MakeWay(term)
	return true
}

// stalled reports whether this node's clients are better off at another node: its disk has stalled,
// it has just made way, or its commands do not reach a leader whose heartbeats it hears. If the
// leader is silent altogether, no other follower can do more.
func (n *Node) stalled() bool {
	cannotForward := (n.link.Unanswered() || n.unconnected.Load()) &&
		n.raftTransport.Silence() < n.cfg.HeartbeatTimeout/2
	return n.storage.Stalled() || n.raftTransport.HoldsBack() || cannotForward
}
