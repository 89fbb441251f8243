package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
)

// openSnapshots opens the snapshot store and removes incomplete snapshots left by a crash, which
// Raft never does.
func openSnapshots(
	dir string, identity datadir.Record, logger *slog.Logger, f *failStop, room *space, newest *atomic.Uint64,
) (raft.SnapshotStore, error) {
	path := filepath.Join(dir, datadir.SnapshotDir)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && identity.InUse() {
		return nil, errMissing(datadir.SnapshotDir)
	}
	if err := datadir.MakePrivateDir(path); err != nil {
		return nil, err
	}
	unfinished, err := removeUnfinished(path, "")
	for _, name := range unfinished {
		logger.Info("removing an unfinished snapshot", slog.String("name", name))
	}
	if err != nil {
		return nil, err
	}
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, hashilog.New(logger))
	if err != nil {
		return nil, err
	}
	names, err := namedSnapshots(path)
	if err != nil {
		return nil, err
	}
	list, err := store.List()
	if err != nil {
		return nil, err
	}
	if len(names) > 0 {
		// Raft does not list a snapshot whose meta.json is unreadable, and would silently use the
		// previous one, which lacks acknowledged entries. (A crash while Raft removes old snapshots
		// cannot cause this, because it never removes the newest.)
		if len(list) == 0 || list[0].ID != names[0].id {
			return nil, whyUnlisted(store, path, names[0].id)
		}
		newest.Store(list[0].Index)
	}
	// The directory entries that the node now depends on might not be durable yet.
	return privateSnapshots{store, path, f, room, newest}, raftlog.SyncDir(path)
}

// whyUnlisted reads a snapshot that Raft has not listed, because Raft only logs the reason.
func whyUnlisted(store raft.SnapshotStore, path, id string) error {
	meta, content, err := store.Open(id)
	if err == nil {
		defer content.Close()
		_, err = checkLabel(meta, content, filepath.Join(path, id))
	}
	if err != nil {
		return snapshotError(id, fmt.Errorf("its meta.json is unreadable: %w", err))
	}
	return fmt.Errorf("snapshot %s is intact, but was not listed as the newest: restart the node, and if that fails, "+
		"move the older ones out of %s", id, path)
}

// A snapshotName is a snapshot's directory name, in Raft's format: term-index-milliseconds.
type snapshotName struct {
	term, index uint64
	id          string
}

func parseSnapshotName(id string) (snapshotName, bool) {
	n, milliseconds := snapshotName{id: id}, uint64(0)
	_, err := fmt.Sscanf(id, "%d-%d-%d", &n.term, &n.index, &milliseconds)
	return n, err == nil && id == fmt.Sprintf("%d-%d-%d", n.term, n.index, milliseconds)
}

// namedSnapshots lists the snapshots by name, newest first. Unlike Raft's store, it does not test
// whether the directory is writable.
func namedSnapshots(path string) (list []snapshotName, err error) {
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if name, ok := parseSnapshotName(entry.Name()); ok {
			list = append(list, name)
		}
	}
	slices.SortFunc(list, func(a, b snapshotName) int { // same order as Raft
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.id, a.id))
	})
	return list, err
}

// privateSnapshots is a snapshot store whose files only their owner can read.
//
// # Safety
//
// Invariant: a node starts from a snapshot of committed entries and a log that continues it, or
// does not start.
//
// Assumptions:
//
//   - A snapshot covers only committed entries, since only those are applied. Enforced by
//     [storedFSM.Apply].
//   - It is durable before it gets its final name, and that name before the log is compacted.
//     Enforced by [makePrivate] and [privateSink.Close].
//   - Raft does not silently fall back to an older snapshot, or keep a log that conflicts with the
//     newest. Enforced by [openSnapshots] and [reconcileLog].
//   - Its meta.json, which has no checksum, is intact. Enforced by [checkLabel].
type privateSnapshots struct {
	*raft.FileSnapshotStore
	path     string
	failStop *failStop
	space    *space
	newest   *atomic.Uint64 // the highest snapshot index
}

func (p privateSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := p.failStop.requireDir("create a snapshot"); err != nil {
		return nil, err
	}
	if err := errors.Join(p.space.release(), p.failStop.saveTerm(term)); err != nil {
		return nil, err
	}
	sink := privateSink{
		failStop: p.failStop, index: index, newest: p.newest,
		label: snapshotLabel(version, index, term, configuration, configurationIndex),
	}
	err := datadir.RetryDescriptors(datadir.DescriptorTimeout, func() (err error) {
		sink.SnapshotSink, err = p.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
		if err != nil { // at most one snapshot per index and term is in progress
			_, left := removeUnfinished(p.path, fmt.Sprintf("%d-%d-", term, index))
			return errors.Join(err, left)
		}
		sink.dir = filepath.Join(p.path, sink.ID()+datadir.TemporarySuffix)
		sink.content, err = os.OpenFile(filepath.Join(sink.dir, contentFile), os.O_WRONLY, 0)
		if err == nil {
			err = makePrivate(sink.dir)
		}
		if err != nil {
			return errors.Join(err, sink.Cancel())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return sink, nil
}

// removeUnfinished removes the temporary snapshots whose names start with prefix, and returns their
// names.
func removeUnfinished(path, prefix string) (names []string, err error) {
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if name := entry.Name(); strings.HasPrefix(name, prefix) && strings.HasSuffix(name, datadir.TemporarySuffix) {
			names = append(names, name)
			err = errors.Join(err, os.RemoveAll(filepath.Join(path, name)))
		}
	}
	return names, err
}

// makePrivate restricts the files in dir to their owner, and fsyncs dir. Raft itself fsyncs the
// files and the parent directory.
func makePrivate(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		return err
	}
	for _, file := range files {
		if err := os.Chmod(filepath.Join(dir, file.Name()), 0o600); err != nil {
			return err
		}
	}
	return raftlog.SyncDir(dir)
}

// List never returns another directory's snapshots, which a leader would send to its followers.
func (p privateSnapshots) List() ([]*raft.SnapshotMeta, error) {
	if err := p.failStop.requireDir("list the snapshots"); err != nil {
		return nil, err
	}
	return p.FileSnapshotStore.List()
}

// Open verifies a whole snapshot and rejects a corrupt one. While Raft runs, a corrupt snapshot
// stops the node, which could neither restore from it nor send it to a follower. A missing snapshot
// is not corruption: Raft has replaced it since listing it, and will list again.
func (p privateSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	var meta *raft.SnapshotMeta
	var content io.ReadCloser
	err := datadir.RetryDescriptors(datadir.DescriptorTimeout, func() (err error) {
		meta, content, err = p.FileSnapshotStore.Open(id)
		return err
	})
	if err == nil {
		var whole io.ReadCloser
		if whole, err = checkLabel(meta, content, filepath.Join(p.path, id)); err == nil {
			return meta, whole, nil
		}
		err = errors.Join(err, content.Close())
	}
	if runs, _ := p.failStop.role(); runs && !errors.Is(err, fs.ErrNotExist) {
		err = p.failStop.fail(fmt.Errorf("read snapshot %s: %w (%s)", id, err, failure.AdviceDamaged))
	}
	return nil, nil, err
}

// A privateSink removes its files when a snapshot fails. Raft would leave them behind, which would
// keep a full disk full.
type privateSink struct {
	raft.SnapshotSink
	failStop *failStop
	index    uint64
	newest   *atomic.Uint64
	label    []byte
	dir      string
	// content is a second descriptor for the snapshot's file, so that remove can truncate it. After
	// a failed write Raft leaves its own descriptor open, and an open file occupies disk space even
	// after it is unlinked.
	content *os.File
}

func (p privateSink) writeLabel() error {
	_, err := p.Write(p.label)
	return err
}

// Close publishes the snapshot. It fails if a newer one was installed in the meantime: Raft would
// treat this one as the latest (hashicorp/raft 1.7.3, takeSnapshot), and as leader it could not
// catch up any follower, since the log begins after the newer one. That can still happen if the
// process pauses just after Close for as long as an installation takes; the next snapshot repairs
// it.
func (p privateSink) Close() error {
	if err := p.failStop.requireDir("publish a snapshot"); err != nil { // Raft would also remove old ones
		return errors.Join(err, p.Cancel())
	}
	if err := p.SnapshotSink.Close(); err != nil {
		return errors.Join(err, p.remove())
	}
	_ = p.content.Close() // never written to; Raft might call Close twice
	for newest := p.newest.Load(); newest != p.index; newest = p.newest.Load() {
		if newest > p.index {
			return fmt.Errorf("the snapshot at index %d is obsolete: one at %d was installed in the meantime", p.index, newest)
		}
		p.newest.CompareAndSwap(newest, p.index)
	}
	return nil
}

// Cancel abandons the snapshot.
func (p privateSink) Cancel() error { return errors.Join(p.SnapshotSink.Cancel(), p.remove()) }

func (p privateSink) remove() error {
	if p.failStop.checkDir() != nil { // a published snapshot would look unfinished
		_ = p.content.Close()
		return nil
	}
	if _, err := os.Lstat(strings.TrimSuffix(p.dir, datadir.TemporarySuffix)); err != nil { // not published yet
		_ = p.content.Truncate(0)
	}
	_ = p.content.Close()
	return os.RemoveAll(p.dir)
}
