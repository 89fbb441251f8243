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
	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// openSnapshots opens the snapshots and removes unfinished ones that a crash has left, which
// raft never does.
func openSnapshots(dir string, identity datadir.Record, logger *slog.Logger, f *failStop, room *space, newest *atomic.Uint64) (raft.SnapshotStore, error) {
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
		// raft does not list a snapshot whose meta.json cannot be read, and would silently use the previous one, which lacks acknowledged
		// entries. (A crash while raft removes old snapshots cannot cause this: it never removes the newest.)
		if len(list) == 0 || list[0].ID != names[0].id {
			return nil, fmt.Errorf("snapshot %s: its meta.json does not read (%s)", names[0].id, failure.AdviceDamaged)
		}
		newest.Store(list[0].Index)
	}
	// Names that the node relies on from now on may not be on the disk yet.
	return privateSnapshots{store, path, f, room, newest}, raftlog.SyncDir(path)
}

// A snapshotName is a snapshot's directory name, as raft builds it: term-index-milliseconds.
type snapshotName struct {
	term, index uint64
	id          string
}

func parseSnapshotName(id string) (snapshotName, bool) {
	n, milliseconds := snapshotName{id: id}, uint64(0)
	_, err := fmt.Sscanf(id, "%d-%d-%d", &n.term, &n.index, &milliseconds)
	return n, err == nil && id == fmt.Sprintf("%d-%d-%d", n.term, n.index, milliseconds)
}

// namedSnapshots lists the snapshots by their names, the newest first. raft's own list begins with a test whether the directory can be written.
func namedSnapshots(path string) (list []snapshotName, err error) {
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if name, ok := parseSnapshotName(entry.Name()); ok {
			list = append(list, name)
		}
	}
	slices.SortFunc(list, func(a, b snapshotName) int { // as raft does
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.id, a.id))
	})
	return list, err
}

// privateSnapshots are snapshots that only their owner can read. A snapshot is completely on
// the disk before it gets its final name, and has that name before the log is truncated.
type privateSnapshots struct {
	*raft.FileSnapshotStore
	path     string
	failStop *failStop
	space    *space
	newest   *atomic.Uint64 // the greatest index that a snapshot has
}

func (p privateSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := errors.Join(p.space.release(), p.failStop.saveTerm(term)); err != nil {
		return nil, err
	}
	sink := privateSink{index: index, newest: p.newest, label: snapshotLabel(version, index, term, configuration, configurationIndex)}
	err := datadir.RetryDescriptors(datadir.DescriptorTimeout, func() (err error) {
		sink.SnapshotSink, err = p.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
		if err != nil { // only one snapshot of an index and term is ever written at a time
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

// removeUnfinished removes the snapshots without a final name that begin with a prefix, and returns them.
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

// makePrivate lets only the owner read the files in dir, and syncs dir. raft itself syncs the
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

// Open checks a snapshot completely and refuses a damaged one. While raft runs, a damaged
// snapshot stops the node: it could neither restore its state from it nor send it to a
// follower. A snapshot that does not exist is no damage: raft has replaced it by newer ones
// since it listed them, and lists them again.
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

// A privateSink leaves no files behind when a snapshot fails. raft would leave them, and on a
// full disk they would keep it full.
type privateSink struct {
	raft.SnapshotSink
	index  uint64
	newest *atomic.Uint64
	label  []byte
	dir    string
	// content is the snapshot's file, opened a second time, so that remove can truncate it.
	// When a write fails, raft leaves its own descriptor open, and an open file occupies the
	// disk even after it was removed.
	content *os.File
}

func (p privateSink) writeLabel() error {
	_, err := p.Write(p.label)
	return err
}

// Close publishes the snapshot. It is an error if a newer one was installed meanwhile: raft would take this one for
// the latest (hashicorp/raft 1.7.3, takeSnapshot), and as the leader it could bring nobody up to date, since the
// log begins after the newer one. That is still possible if this process pauses just after Close, for as long as an
// installation takes; the next snapshot mends it.
func (p privateSink) Close() error {
	if err := p.SnapshotSink.Close(); err != nil {
		return errors.Join(err, p.remove())
	}
	_ = p.content.Close() // nothing was written through it; raft may call this method twice
	for newest := p.newest.Load(); newest != p.index; newest = p.newest.Load() {
		if newest > p.index {
			return fmt.Errorf("the snapshot at index %d came too late: one at %d was installed meanwhile", p.index, newest)
		}
		p.newest.CompareAndSwap(newest, p.index)
	}
	return nil
}

// Cancel gives the snapshot up.
func (p privateSink) Cancel() error { return errors.Join(p.SnapshotSink.Cancel(), p.remove()) }

func (p privateSink) remove() error {
	if _, err := os.Lstat(strings.TrimSuffix(p.dir, datadir.TemporarySuffix)); err != nil { // it has no final name yet
		_ = p.content.Truncate(0)
	}
	_ = p.content.Close()
	return os.RemoveAll(p.dir)
}
