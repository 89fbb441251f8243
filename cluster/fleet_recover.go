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
)

// A node whose cluster was declared lost keeps its log. The node that forms the next cluster
// restores the stored values, jobs and sessionless holds from its own.

// keptDir returns where this node keeps the log of its previous cluster.
func (n *Node) keptDir() string {
	return datadir.RetiredDir(n.cfg.DataDir, n.identity.Record().Previous.Cluster)
}

// recordKeptLevel makes the lost cluster's Ending cover the feature level of the log that this node
// keeps. Only that log can say it: a node that restarts without a quorum applies no entry.
func (n *Node) recordKeptLevel() error {
	record := n.identity.Record()
	if !record.Previous.Kept().Exists() {
		return nil
	}
	level := backup.LevelOfDataDir(n.keptDir())
	if level <= record.Previous.Level {
		return nil
	}
	record.Previous.Level = level
	return n.identity.Save(record)
}

// restoreRetired restores the state of a lost cluster from the log that this node has kept. If that
// fails, the cluster grants nothing, and the node keeps the log.
func (n pilotedNode) restoreRetired(ctx context.Context) {
	dir := n.keptDir()
	if err := n.restoreFrom(ctx, dir); err != nil && ctx.Err() == nil {
		failure := fmt.Errorf("node %s cannot restore the lost cluster's state from %s: %w", n.cfg.ID, dir, err)
		n.restoreFailure.Store(&failure)
		n.alarm(failure.Error())
	}
}

// restoreFrom restores a kept log. If part of that is damaged or triggers a bug, it restores
// everything before.
func (n pilotedNode) restoreFrom(ctx context.Context, dir string) error {
	// The founder might have restarted with an older build since it formed the cluster. That build
	// cannot read the log, and might have begun the cluster at its own level.
	if previous := n.identity.Record().Previous; previous.Kept().Exists() {
		if previous.Level > n.peers.MaxLevel {
			return fmt.Errorf("%w: start it on the same data directory", ErrLevel)
		}
		if err := n.raise(ctx, previous.Level); err != nil {
			return err
		}
	}
	var saved bytes.Buffer
	salvaged, err := backup.SaveDataDir(dir, &saved)
	if errors.Is(err, ErrLevel) { // the log is intact, so the cluster must not start without it
		return err
	}
	if err != nil {
		n.alarm("the lost cluster's stored values and jobs are unreadable", "dir", dir, "error", err)
	} else if damage := salvaged.Damage; damage != nil {
		n.alarm("some of the lost cluster's stored values and jobs might be missing", "dir", dir, "error", damage)
	}
	_, err = n.internal().RestoreSnapshot(ctx, &saved, admin.Restore{NoBackup: err != nil})
	return err
}

// awaitedBackup says what a cluster that has not been restored is waiting for.
func (n *Node) awaitedBackup() error {
	if !n.identity.Record().Previous.Lost {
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
