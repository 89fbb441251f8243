package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// During a rolling upgrade a cluster runs two builds, which use only the features of the state's
// feature level (package fsm). Once all nodes run the new build, an operator or Config.AutoFinalize
// raises the level. From then on, package peers rejects older builds, which could not read the log.

// upgradeCheckInterval is how often the leader checks whether an upgrade is complete.
const upgradeCheckInterval = 5 * time.Second

// Finalize implements admin.Operator. It works on any node.
func (n internalNode) Finalize(ctx context.Context, dryRun bool) (admin.Upgrade, error) {
	return n.spares.finalize(ctx, dryRun)
}

// finalize is Finalize on a member that knows the levels of all spares. It polls every member
// instead of trusting earlier reports, because a member may have been rolled back since.
func (n *Node) finalize(ctx context.Context, spares []admin.NodeLevel, dryRun bool) (admin.Upgrade, error) {
	if _, err := n.readThroughLog(ctx); err != nil { // this node might not know the current level yet
		return admin.Upgrade{}, err
	}
	u := n.upgrade(ctx, spares)
	if dryRun {
		return u, nil
	}
	if !n.identity.Record().Formed() { // the poll has missed the initial members that are yet to be added
		return u, fmt.Errorf("%w: the cluster is still being bootstrapped: retry once it is healthy", backend.ErrRefused)
	}
	if err := checkUpgraded(u); err != nil {
		return u, err
	}
	if err := n.raise(ctx, u.Latest); err != nil {
		return u, err
	}
	u.Level = max(u.Level, u.Latest)
	return u, nil
}

// missingMax is how many of the nodes that block an upgrade an error names. A fleet can have
// hundreds.
const missingMax = 10

// checkUpgraded returns ErrRefused unless all nodes support the latest level.
func checkUpgraded(u admin.Upgrade) error {
	missing := u.Missing()
	if len(missing) == 0 {
		return nil
	}
	if len(missing) > missingMax {
		missing = append(missing[:missingMax], fmt.Sprintf("and %d more", len(missing)-missingMax))
	}
	return fmt.Errorf("%w: the cluster stays at feature level %d: %s. Start the same version on all nodes, or "+
		"remove permanently lost nodes, and retry", backend.ErrRefused, u.Level, strings.Join(missing, "; "))
}

// upgrade polls all members for the feature levels they support, and lists spares after them.
func (n *Node) upgrade(ctx context.Context, spares []admin.NodeLevel) admin.Upgrade {
	status, _ := n.internal().Status(ctx) // never fails; a spare has only this list of members
	u := admin.Upgrade{Level: status.Level, Latest: status.Level, Nodes: make([]admin.NodeLevel, len(status.Nodes))}
	var asked sync.WaitGroup
	for i, m := range status.Nodes {
		u.Nodes[i] = admin.NodeLevel{ID: m.ID, Latest: n.peers.MaxLevel}
		if m.ID == n.cfg.ID {
			continue
		}
		asked.Go(func() {
			at, _ := n.peers.Locate(m.ID)
			r, err := n.peers.Ask(ctx, cmp.Or(at.Address, m.Address), peers.Request{Kind: peers.RequestIdentify})
			u.Nodes[i].Latest = r.From.Level
			if err != nil || r.From.ID != m.ID {
				u.Nodes[i].Latest = 0
			}
		})
	}
	asked.Wait()
	u.Nodes = append(u.Nodes, spares...)
	for _, known := range u.Nodes {
		u.Latest = max(u.Latest, known.Latest)
	}
	return u
}

// takeLevel raises the cluster's feature level to a backup's, if the cluster has awaited one and
// all its nodes support that level. Otherwise the error is ErrRefused.
func (n *Node) takeLevel(ctx context.Context, level api.Level, awaited bool) error {
	if !awaited {
		return fmt.Errorf("%w: the backup is at feature level %d, and this cluster at level %d: run "+
			"the version that saved it on all nodes, then lockd upgrade finalize, and retry",
			backend.ErrRefused, level, n.machine.Level())
	}
	nodes, err := n.nodeLevels(ctx)
	if err != nil {
		return err
	}
	u := admin.Upgrade{Latest: level, Nodes: nodes}
	if missing := u.Missing(); len(missing) > 0 {
		return fmt.Errorf("%w: the backup is at feature level %d, but %s: run the version that saved it on all nodes, "+
			"and retry", backend.ErrRefused, level, strings.Join(missing, "; "))
	}
	return n.raise(ctx, level)
}

// takeCommonLevel gives a cluster that has awaited a backup in vain the level of any new cluster.
// If a node does not respond, the level stays, and an operator can finalize it later.
func (n *Node) takeCommonLevel(ctx context.Context) error {
	nodes, err := n.nodeLevels(ctx)
	if err != nil {
		return err
	}
	level := n.peers.MaxLevel
	for _, other := range nodes {
		level = min(level, other.Latest)
	}
	return n.raise(ctx, level)
}

// nodeLevels returns the levels that all nodes support, even the spares and those that a new
// cluster has yet to add. It omits silent nodes that do not vote, such as a replica that has just
// left: the cluster has no state yet that could be lost with them.
func (n *Node) nodeLevels(ctx context.Context) ([]admin.NodeLevel, error) {
	initial := n.identity.Record().InitialMembers // first, because one might be added during the poll
	polled, err := n.spares.finalize(ctx, true)
	polled.Nodes = slices.DeleteFunc(polled.Nodes, func(l admin.NodeLevel) bool {
		at, _ := n.table.Member(l.ID)
		return l.Latest == 0 && !at.Voter
	})
	for _, m := range initial {
		if !m.Added {
			polled.Nodes = append(polled.Nodes, admin.NodeLevel{ID: m.ID, Latest: m.Level})
		}
	}
	return polled.Nodes, err
}

// raise raises the cluster's feature level. The caller must have checked that all members support
// it.
func (n *Node) raise(ctx context.Context, to api.Level) error {
	if n.machine.Level() >= to {
		return nil
	}
	if err := n.commit(ctx, api.Command{Op: api.OpLevel, Level: to}); err != nil {
		return fmt.Errorf("cluster: raise the feature level to %d: %w", to, err)
	}
	n.cfg.Logger.Info("raised the feature level", "level", to)
	return nil
}

// begin commits a new cluster's initial settings: the feature level, and whether it awaits a
// backup. It may be called again, even when the cluster has clients and only lacks an initial
// member.
func (n *Node) begin(ctx context.Context, record datadir.Record) error {
	err := n.raise(ctx, record.InitialLevel())
	if err != nil || !record.AwaitBackup {
		return err
	}
	if err = n.awaitBackup(ctx); errors.Is(err, backend.ErrRefused) {
		return nil // already restored
	}
	return err
}

// watchUpgrade is the leader.Dependent that waits until all nodes support a higher feature level.
// It then finalizes the upgrade, or says once that an operator can. A program that embeds a node
// would otherwise never learn that a fix of the state machine is not in effect.
func (n *Node) watchUpgrade(ctx context.Context, current *leader.Leader) {
	for current.Proposer != nil && n.machine.Level() < n.peers.MaxLevel && wait.For(ctx, nil, upgradeCheckInterval) {
		if n.caughtUp.Load() != current { // the cluster might be forming, and lack its other nodes
			continue
		}
		// Finalize commits an entry, which these checks spare a cluster that is mixed for days.
		if n.spares.behind() != "" || len(n.upgrade(ctx, nil).Missing()) > 0 {
			continue
		}
		switch u, err := n.internal().Finalize(ctx, !n.cfg.AutoFinalize); {
		case err != nil:
			n.cfg.Logger.Debug("the upgrade is not complete", "why", err)
		case len(u.Missing()) == 0 && u.Level < u.Latest:
			n.warn("all nodes run a newer lockd, whose features and state machine fixes are not in effect yet: "+
				"once you no longer need to roll back, run lockd upgrade finalize", "feature_level", u.Level, "latest", u.Latest)
			return
		}
	}
}

// mayBeBehind reports whether c needs a higher feature level than this node has applied. The
// cluster may already be at that level.
func (n *Node) mayBeBehind(c *api.Command) bool {
	return c.Needs() > n.machine.Level()
}

// learnState waits until this node has applied everything acknowledged before the call, and so
// knows the cluster's feature level. After an error, the caller's command has not been sent.
func (n *Node) learnState(ctx context.Context) error {
	if _, err := n.readThroughLog(ctx); err != nil {
		return fmt.Errorf("cluster: %w: this node does not know the latest state: %v", backend.ErrUnavailable, err)
	}
	return nil
}
