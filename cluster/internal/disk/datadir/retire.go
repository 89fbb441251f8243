package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// RetiredDir returns where the data directory dir keeps what it had of a cluster that is gone. That
// is itself a data directory, which "lockd snapshot save --data-dir" can read.
func RetiredDir(dir string, cluster member.ClusterID) string {
	return filepath.Join(dir, retiredDir, cluster.String())
}

// StartOver turns the directory into a new, empty node with the same ID, if its record says that
// it is retired. Call it before the storage is opened.
//
// The new identity is written last, so after a crash the next start finishes the job.
func (i *Identity) StartOver() error {
	old := i.Record()
	if old.Retired == nil {
		return nil
	}
	discard := i.remove
	//fault:partial-log-replaces-the-kept-one old.Previous.Kept().Cluster != old.Retired.Cluster -> true
	if old.Retired.Orphaned && old.Previous.Kept().Cluster != old.Retired.Cluster {
		discard = func() error { return i.setAside(old) }
	}
	if err := errors.Join(discard(), raftlog.SyncDir(i.dir)); err != nil {
		return fmt.Errorf("cluster: empty the data directory %s: %w", i.dir, failure.Advise(err))
	}
	return i.Save(old.StartedOver())
}

// StartedOver returns the record that succeeds a retired one. It keeps knowing of a cluster that
// has not ended, and waits for the leases of every cluster that has.
func (s Record) StartedOver() Record {
	next := newRecord(s.ID)
	next.Address, next.Endings, next.Last = s.Address, s.Endings, s.Last
	next.Previous = s.Retired.After(s.Previous)
	//fault:start-over-forgets-the-wait skip
	next.Awaited = s.Awaited
	//fault:start-over-awaits-nothing false
	if s.Retired.Ended && (s.Retired.Quiet > s.Awaited.Quiet || next.Previous.Cluster != s.Retired.Cluster) {
		next.Awaited = s.Retired.Ending
		next.Awaited.Quiet = max(next.Awaited.Quiet, s.Awaited.Quiet)
	}
	if !s.Retired.Ended {
		next.Seen.Cluster = s.Retired.Cluster
	}
	return next
}

func storageFiles() []string { return []string{StoreFile, VoteFile, ReserveFile, LogDir, SnapshotDir} }

func (i *Identity) remove() (err error) {
	for _, name := range storageFiles() {
		err = errors.Join(err, os.RemoveAll(filepath.Join(i.dir, name)))
	}
	return err
}

// setAside moves the log and the snapshots to RetiredDir.
func (i *Identity) setAside(old Record) error {
	aside := RetiredDir(i.dir, old.Retired.Cluster)
	if there, err := ReadIdentity(aside); err != nil || there.Ref != old.Ref { // otherwise this is a second attempt
		if err := errors.Join(os.RemoveAll(aside), MakePrivateDir(aside), writeIdentity(aside, old, nil)); err != nil {
			return err
		}
	}
	for _, name := range []string{LogDir, SnapshotDir} {
		err := os.Rename(filepath.Join(i.dir, name), filepath.Join(aside, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := raftlog.SyncDir(aside); err != nil {
		return err
	}
	return i.remove()
}
