package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

const (
	// searchInterval is how often a member checks the addresses of Join and of gossip that do not
	// belong to members, to find other clusters.
	searchInterval = 10 * time.Second
	// moveRetryInterval is how often a member that has moved announces its new address.
	moveRetryInterval = 500 * time.Millisecond
)

// watchAddresses runs while the node lives, at intervals and whenever the leader changes. Without a leader, it asks the others whether this
// node was removed. If this node has moved, it has the new address committed. Else it looks for nodes that should be in this cluster but are
// in another.
func (n *Node) watchAddresses(ctx context.Context, current *leader.Leader) {
	for ctx.Err() == nil {
		at, known := n.member(n.cfg.ID)
		every := moveRetryInterval
		if current.ID == "" && n.wasMember() {
			n.askWhetherRemoved(ctx)
		}
		switch {
		case !known || at.Ref != n.self():
		case at.Address != n.address:
			n.reportMove(ctx, at.Place)
		default:
			n.addressMismatch.Store(nil)
			n.findOtherClusters(ctx)
			every = searchInterval
		}
		wait.For(ctx, nil, every)
	}
}

// refuseTwin returns an error if this node is the only voter, has another address than before, and is still there, too: then one of the
// two processes runs on a copy of the other's disk. In a larger cluster the other nodes notice. This node does not answer other
// nodes yet, so whoever answers with its identity is not this process.
func (n *Node) refuseTwin() error {
	at, known := n.member(n.cfg.ID)
	if !known || at.Ref != n.self() || at.Address == n.address || !n.onlyVoter() {
		return nil
	}
	if _, err := n.peers.AskOldAddress(n.ctx, at.Address); !errors.Is(err, transport.ErrSelf) {
		return nil
	}
	return fmt.Errorf("cluster: node %s still runs at %s, and this is a copy of its data directory, which lacks what it has granted since. "+
		"To move the node, stop it, and copy the directory again; for another cluster, begin with an empty one", n.cfg.ID, at.Address)
}

// reportMove asks the leader to commit this node's new address. (If there is none, this node has just told everybody where it is, and they can
// elect one.) Without Config.Moved the others refuse it, and it stops.
func (n *Node) reportMove(ctx context.Context, at member.Place) {
	why := fmt.Sprintf("is a member of its cluster at %s, and has moved to %s", at.Address, n.address)
	if !n.cfg.Moved {
		why = fmt.Sprintf("is a member of its cluster at %s, but advertises %s: if it has moved and nothing runs at the old address any more, start it with --moved", at.Address, n.address)
	}
	if before := n.addressMismatch.Swap(&why); before == nil {
		n.cfg.Logger.Warn("the cluster has another address for this node", "status", why)
	}
	leader, address := n.Leader()
	if leader == "" {
		return
	}
	if leader != n.cfg.ID {
		n.callRoll(ctx, []string{address})
	}
	if !n.cfg.Moved {
		return // the only voter, or the others refuse it
	}
	ctx, cancel := context.WithTimeout(ctx, peers.AddMemberTimeout)
	defer cancel()
	step := planner.Step{Do: planner.Move, ID: at.ID, Instance: at.Instance, Address: n.address}
	if verdict := n.askLeader(ctx, peers.Request{Kind: peers.RequestChange, Step: &step, Change: backend.NewNonce()}); verdict != (peers.Refusal{}) {
		n.cfg.Logger.Info("new address not committed yet", "why", verdict.Reason)
	}
}

// otherAddresses returns all addresses where other nodes may be: those of members, of Join with names resolved, and of gossip.
func (n *Node) otherAddresses(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, peers.ControlTimeout)
	defer cancel()
	all := slices.Concat(n.memberAddresses(), n.hints())
	for _, address := range n.cfg.Join {
		all = append(all, member.Resolve(ctx, address)...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return slices.DeleteFunc(all, func(a string) bool { return a == n.address })
}

// findOtherClusters looks for nodes of another cluster at the addresses where this node should find
// its own. Both sides log an error: nodes that were meant to form one cluster have formed two, and
// may grant the same lock twice.
func (n *Node) findOtherClusters(ctx context.Context) {
	members := n.memberAddresses()
	var calls sync.WaitGroup
	for _, address := range n.otherAddresses(ctx) {
		if !slices.Contains(members, address) {
			calls.Go(func() {
				_, err := n.peers.Ask(ctx, address, peers.Request{Kind: peers.RequestWho})
				var refused *transport.RefusedError
				if errors.As(err, &refused) && refused.Peer.Cluster != n.identity.ClusterID() && member.ClusterID(refused.Peer.Cluster).Known() {
					n.peers.LogOtherCluster(address, refused.Peer)
				}
			})
		}
	}
	calls.Wait()
}
