package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/backup"
)

// A node can have a leaderless or lost cluster's state in three places: its log, a log that it has
// set aside, and a backup that it was handed as an heir. Each leaves the node only as a backup,
// whether for the next heir or for the successor's restore.

// Backup implements autopilot.Disk. If part of a log is damaged or triggers a bug, it returns
// everything before that.
func (n pilotedNode) Backup(cluster member.ClusterID) ([]byte, error) {
	record := n.identity.Record()
	kept := record.Previous
	var saved bytes.Buffer
	switch {
	case record.Cluster == cluster && (kept.Cluster != cluster || api.Index(n.lastIndex()) > kept.LastIndex):
		// Without a leader Raft applies nothing, so after a restart only the disk has the state. A
		// snapshot can make the log look damaged for a moment.
		damage, err := saveSalvaged(n.cfg.DataDir, record, &saved)
		if err != nil || !errors.Is(damage, ErrBug) {
			return saved.Bytes(), errors.Join(err, damage)
		}
		n.alarm("the backup lacks the end of this node's log", "why", damage) // a retry would too
		return saved.Bytes(), nil
	case kept.Backup:
		return os.ReadFile(datadir.BackupFile(n.cfg.DataDir, cluster))
	}
	dir := datadir.RetiredDir(n.cfg.DataDir, cluster)
	damage, err := SaveDataDir(dir, &saved)
	if err == nil && damage != nil {
		n.alarm("some of the lost cluster's stored values and jobs might be missing", "dir", dir, "error", damage)
	}
	return saved.Bytes(), err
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

func (n pilotedNode) Inherit(record member.Retirement, saved []byte) error {
	origin, _, err := backup.Read(bytes.NewReader(saved))
	if err != nil {
		return err
	}
	if origin.ClusterID != record.Cluster.String() {
		return fmt.Errorf("the backup is of cluster %s, not %s", origin.ClusterID, record.Cluster)
	}
	path := datadir.BackupFile(n.cfg.DataDir, record.Cluster)
	if err := datadir.MakePrivateDir(filepath.Dir(path)); err != nil {
		return err
	}
	if err := datadir.WriteDurably(path, saved); err != nil {
		return err
	}
	late := false
	err = n.amend(func(r *datadir.Record) {
		late = r.Retired != nil || r.Cluster.Known() && r.Cluster != record.Cluster
		if late {
			return
		}
		r.Previous = record
		if !record.Ended && !r.Cluster.Known() {
			r.Seen = datadir.Sighting{Cluster: record.Cluster}
		}
	})
	if late {
		return errors.New("this node has joined another cluster or retired in the meantime")
	}
	return err
}

func (n pilotedNode) Disinherit() error {
	path := datadir.BackupFile(n.cfg.DataDir, n.identity.Record().Previous.Cluster)
	err := n.amend(func(r *datadir.Record) { r.Previous.Backup, r.Previous.LastIndex = false, 0 })
	if err == nil {
		_ = os.Remove(path) // nothing refers to it
	}
	return err
}
