package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// DeclareLost ends a cluster with Config.Voters after quorum loss. The surviving nodes then start
// over, and form a new cluster that keeps the stored values, jobs and sessionless holds from the
// best of their logs. It returns the lost cluster's ID once this node has begun that.
//
// The caller asserts that most voters are permanently gone. If they are only partitioned, they keep
// granting locks next to the new cluster. The error is ErrRefused if this node has recently had a
// leader.
func (n internalNode) DeclareLost() (cluster string, err error) {
	if n.pilot == nil {
		return "", fmt.Errorf("cluster: %w: membership is manual, because Voters is not set", backend.ErrUnsupported)
	}
	lost := n.pilot.Status().Cluster // a node that has never joined has no ID of its own for it
	if err := n.pilot.DeclareLost(max(n.machine.LongestLease(), backend.DefaultTTL)); err != nil {
		return "", fmt.Errorf("cluster: %w: %w", backend.ErrRefused, err)
	}
	return lost.String(), nil
}

// restoreRetired restores the state of a lost cluster from the log that this node has kept. If part
// of that is damaged or triggers a bug, it restores everything before.
func (n *Node) restoreRetired(ctx context.Context) {
	dir := datadir.RetiredDir(n.cfg.DataDir, n.identity.Record().Previous.Cluster)
	var saved bytes.Buffer
	salvaged, err := backup.SaveDataDir(dir, &saved)
	if err != nil {
		n.alarm("the lost cluster's stored values and jobs are unreadable", "dir", dir, "error", err)
	} else if damage := salvaged.Damage; damage != nil {
		n.alarm("some of the lost cluster's stored values and jobs might be missing", "dir", dir, "error", damage)
	}
	restore := admin.Restore{NoBackup: err != nil}
	if _, err := n.internal().RestoreSnapshot(ctx, &saved, restore); err != nil && ctx.Err() == nil {
		failure := fmt.Errorf("node %s cannot restore the lost cluster's state from %s: %w", n.cfg.ID, dir, err)
		n.restoreFailure.Store(&failure)
		n.alarm(failure.Error())
	}
}

// awaitedBackup says what a cluster that has not been restored is waiting for.
func (n *Node) awaitedBackup() error {
	if n.pilot == nil {
		return errAwaitsBackup
	}
	if failure := n.restoreFailure.Load(); failure != nil {
		return *failure
	}
	return errors.New("the lost cluster's state is being restored")
}

// hasRestoredPrevious reports whether this node's cluster is in its grace period, and the node has
// applied the whole restore of the cluster that it had before. No node catches up during that
// period. But its new log already has the best of the old ones, which its own might not be.
func (n pilotedNode) hasRestoredPrevious() bool {
	//fault:old-log-outlasts-restore true
	if !n.machine.InGracePeriod() {
		return false
	}
	previous := n.identity.Record().Previous.Cluster.String()
	return slices.Contains(n.machine.Predecessors(), previous) && !n.machine.View().Unrestored()
}
