package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// AsideDir is where a Default directory keeps the last contents that it could not use.
const AsideDir = "set-aside"

// A Default is a data directory that no operator has chosen. None would repair it, so the node
// manages it: it may set its contents aside, or delete them.
type Default struct {
	binding      // its handle holds the lock
	used    bool // it had contents
}

// OpenDefault creates dir if necessary, and locks the directory itself. systemd-tmpfiles, which
// deletes unused files from /tmp, spares a directory that is locked.
func OpenDefault(dir string) (*Default, error) {
	if err := MakePrivateDir(dir); err != nil {
		return nil, fmt.Errorf("cluster: data directory: %w", err)
	}
	if err := CheckOwner(dir); err != nil {
		return nil, fmt.Errorf("cluster: data directory: %w", err)
	}
	locked, err := bind(dir, lockDirItself)
	if err != nil {
		return nil, fmt.Errorf("cluster: data directory %s: %w", dir, err)
	}
	d := &Default{binding: locked}
	names, err := d.contents(AsideDir, AsideDir+TemporarySuffix)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cluster: data directory: %w", err), d.Close())
	}
	d.used = len(names) > 0
	return d, nil
}

// Used reports whether the directory had contents when it was opened.
func (d *Default) Used() bool { return d.used }

// Close unlocks the directory.
func (d *Default) Close() error { return d.handle.Close() }

// Open is like the function Open followed by StartOver, for a node at an address. A directory that
// belongs to no cluster gets a new identity if the address or the ID is new, because a disk image
// can have copied it. One that belongs to a cluster keeps its old Record.Address.
func (d *Default) Open(id, address string) (*Identity, error) {
	found, err := ReadIdentity(d.dir) // Open reports any error
	if errors.Is(err, api.ErrFormat) && d.isCleared() {
		if err := os.Remove(filepath.Join(d.dir, IdentityFile)); err != nil {
			return nil, fmt.Errorf("cluster: data directory: %w", err)
		}
	}
	i, err := Open(d.dir, cmp.Or(found.ID, id))
	if err != nil {
		return nil, err
	}
	if err = i.StartOver(); err == nil {
		err = i.claim(id, address)
	}
	if err != nil {
		return nil, errors.Join(err, i.Close())
	}
	return i, nil
}

func (i *Identity) claim(id, address string) error {
	r := i.Record()
	next := r.ClaimedBy(id, address)
	switch {
	case r.Cluster.Known() && r.ID != id:
		return fmt.Errorf("cluster: data directory %s belongs to node %q, not %q: give a replica the same ID at "+
			"every start, or none", i.dir, r.ID, id)
	case next.Equal(r):
		return nil
	}
	if err := errors.Join(i.remove(), raftlog.SyncDir(i.dir)); err != nil { // they name the instance
		return fmt.Errorf("cluster: empty the data directory %s: %w", i.dir, failure.Advise(err))
	}
	return i.Save(next)
}

// ClaimedBy returns the record of a Default directory that a node has opened: see Default.Open.
func (s Record) ClaimedBy(id, address string) Record {
	if !s.Cluster.Known() && (s.ID != id || s.Address != address) {
		s.Ref, s.Address = newRecord(id).Ref, address
	}
	return s
}

// SetAside moves the contents to AsideDir, in place of any earlier ones. The identity must be
// closed. It moves first, so after a crash the rest is damaged, and the next start finishes the
// job.
func (d *Default) SetAside() error {
	aside := filepath.Join(d.dir, AsideDir)
	building := aside + TemporarySuffix
	names, err := d.contents(AsideDir, AsideDir+TemporarySuffix)
	if i := slices.Index(names, IdentityFile); i >= 0 {
		names[0], names[i] = names[i], names[0]
	}
	if err := errors.Join(err, os.RemoveAll(aside), MakePrivateDir(building)); err != nil {
		return err
	}
	for _, name := range names {
		target := filepath.Join(building, name)
		if err := errors.Join(os.RemoveAll(target), os.Rename(filepath.Join(d.dir, name), target)); err != nil {
			return err
		}
	}
	return errors.Join(os.Rename(building, aside), raftlog.SyncDir(d.dir))
}

// Clear deletes the directory of a node that has left, whose identity was last and must be closed.
// It leaves a new identity with the endings and the last cluster: a member that was down when its
// cluster ended would otherwise make the next fleet wait for that cluster.
func (d *Default) Clear(last Record, endings []member.Ending) error {
	names, err := d.contents(IdentityFile)
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(d.dir, name)))
	}
	next := newRecord(last.ID)
	next.Address, next.Endings, next.Last = last.Address, endings, last.Last
	if err != nil {
		return err
	}
	return writeIdentity(d.dir, next, nil)
}

// isCleared reports whether the directory has only what Clear leaves. That record is about clusters
// which a build with another format could not have joined.
func (d *Default) isCleared() bool {
	others, err := d.contents(IdentityFile, LockFile)
	return err == nil && len(others) == 0
}

// contents lists the directory.
func (d *Default) contents(except ...string) (names []string, err error) {
	entries, err := os.ReadDir(d.dir)
	for _, entry := range entries {
		if !slices.Contains(except, entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}
