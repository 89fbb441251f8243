package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A node whose cluster was declared lost keeps its log. The node that forms the next cluster
// restores the stored values, jobs and sessionless holds from its own.

func (l fleetLifecycle) recover(r admin.Recovery) (admin.RecoveryPlan, error) {
	n, longestTTL := l.node, time.Duration(r.LongestTTLMS)*time.Millisecond
	o := admin.Restore{MinToken: r.MinToken, ClientsStopped: r.ClientsStopped, LongestTTL: longestTTL}
	var lost member.ClusterID
	if err := lost.UnmarshalText([]byte(r.Lost)); err != nil {
		return admin.RecoveryPlan{}, fmt.Errorf("%w: the lost cluster's ID: %w", backend.ErrInvalid, err)
	}
	if err := backup.CheckOptions(o); err != nil {
		return admin.RecoveryPlan{}, err
	}
	if roster := l.pilot.Status().Roster; roster != nil && !o.ClientsStopped {
		o.LongestTTL = max(o.LongestTTL, roster.LongestLease)
	}
	var plan backup.Plan
	var logEnds time.Time
	if r.DryRun {
		state := n.stateOnDisk()
		if at := fsm.TimeOfFloor(state.Floor()); at > 0 {
			logEnds = time.Unix(0, int64(at)).UTC()
		}
		plan = backup.PlanOf(state, o)
		plan.Grace = max(plan.Grace, l.pilot.QuietFor()) // no option shortens a wait that has begun
	} else {
		plan = backup.PlanOf(fsm.New(), o) // the restore adds the leases in the log
		l.pilot.Accept(autopilot.Claim{
			Dead: strings.FieldsFunc(r.Dead, func(c rune) bool { return c == ',' }),
			Lost: lost, Quiet: plan.Grace, Token: o.MinToken, Clean: o.ClientsStopped,
		})
	}
	minReplicas, isDefault := n.cfg.minReplicas()
	if isDefault && r.Dead != "" {
		minReplicas = 1
	}
	return admin.RecoveryPlan{
		GraceMS: plan.Grace.Milliseconds(), Values: plan.Values, Jobs: plan.Jobs, Keys: plan.Keys,
		Holds: len(plan.Holds), MinReplicas: minReplicas, LogEnds: logEnds,
	}, nil
}

// stateOnDisk returns what this node would restore. Its state machine does not say that: a node
// that restarts without a quorum applies no entry.
func (n *Node) stateOnDisk() *fsm.State {
	dir := n.cfg.DataDir
	if n.identity.Record().Previous.Kept().Exists() {
		dir = n.keptDir()
	}
	state, _ := backup.StateOfDataDir(dir) // the restore reports any damage
	return cmp.Or(state, fsm.New())
}

// keptDir returns where this node keeps the log of its previous cluster.
func (n *Node) keptDir() string {
	return datadir.RetiredDir(n.cfg.DataDir, n.identity.Record().Previous.Cluster)
}

// recordKeptLevel records the feature level of the log that this node keeps. Only that log can say
// it: a node that restarts without a quorum applies no entry.
func (n *Node) recordKeptLevel() error {
	record := n.identity.Record()
	if !record.Previous.Kept().Exists() {
		return nil
	}
	_, level := backup.StateOfDataDir(n.keptDir())
	if level <= record.Previous.Level {
		return nil
	}
	record.Previous.Level = level
	return n.identity.Save(record)
}

// restoresKeptLog reports whether this node has formed its cluster from the log that it keeps, and
// has yet to restore that.
func (n *Node) restoresKeptLog() bool {
	return n.identity.Record().Previous.Kept().Exists() && n.machine.View().Unrestored()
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
	previous := n.identity.Record().Previous
	if previous.Level > n.peers.MaxLevel {
		return fmt.Errorf("%w: start it on the same data directory", ErrLevel)
	}
	if err := n.raise(ctx, previous.Level); err != nil {
		return err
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
	o := admin.Restore{NoBackup: err != nil, ClientsStopped: previous.Clean}
	_, err = n.internal().RestoreSnapshot(ctx, &saved, o)
	return err
}

// restoreProgress says why a cluster that restoresKeptLog grants nothing.
func (n *Node) restoreProgress() error {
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
