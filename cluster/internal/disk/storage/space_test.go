package storage

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// Having no space for the next segment does not stop the storage, since nothing was written. The
// condition is reported until an append succeeds again.
func TestFullLogIsNotAFailure(t *testing.T) {
	store, room := newFakeStore(), &space{}
	logs, failures := newFailStop(store, time.Hour)
	logs.onStored = room.stored
	store.err = errors.Join(raftlog.ErrFull, syscall.ENOSPC)
	if err := logs.StoreLogs(testLogs(1, 1)); !errors.Is(err, raftlog.ErrFull) || !room.read().Full {
		t.Fatalf("got %v, %v; want ErrFull, and a full disk", err, room.read())
	}
	store.err = nil
	if err := logs.StoreLogs(testLogs(1, 1)); err != nil || room.read().Full || len(failures) != 0 {
		t.Fatalf("got %v, %v, %v; want success, room and no failure", err, room.read(), len(failures))
	}
	store.err = syscall.ENOSPC // in the middle of a write, so the disk's state is unknown
	if err := logs.StoreLogs(testLogs(2, 2)); err == nil || len(failures) != 1 {
		t.Fatalf("got %v, %v; want an error and one failure", err, len(failures))
	}
}

// The node keeps a reserve, which it releases for a snapshot when space is low.
func TestReserveIsForSnapshots(t *testing.T) {
	dir := t.TempDir()
	s := writtenStorage(t, dir)
	reserve := filepath.Join(dir, datadir.ReserveFile)
	now, err := s.CheckSpace()
	if err != nil || now.Low || now.Free == 0 {
		t.Fatalf("the test needs a disk with space: %+v, %v", now, err)
	}
	if info, err := os.Stat(reserve); err != nil || info.Size() == 0 {
		t.Fatalf("got %v, %v; want a reserve", info, err)
	}
	takeSnapshot(t, s, 5)
	if _, err := os.Stat(reserve); err != nil {
		t.Fatal("it is gone though the disk has space:", err)
	}
	s.space.now.Low = true
	takeSnapshot(t, s, 6)
	if _, err := os.Stat(reserve); !errors.Is(err, os.ErrNotExist) {
		t.Fatal("the snapshot did not get it:", err)
	}
	if now, err := s.CheckSpace(); err != nil || now.Low {
		t.Fatalf("got %v, %v; want enough space", now, err)
	}
	if _, err := os.Stat(reserve); err != nil {
		t.Fatal("it is not there again:", err)
	}
}

// Raft gets the cause of a failed append, and the failed entries are not cached.
func TestLogKeepsErrors(t *testing.T) {
	store, room := newFakeStore(), &space{}
	logs, _ := newFailStop(store, time.Hour)
	logs.onStored = room.stored
	store.err = errors.Join(raftlog.ErrFull, syscall.ENOSPC)
	assert.ErrorIs(t, logs.StoreLogs(testLogs(1, 1)), raftlog.ErrFull)
	store.err = nil
	if logs.latest.get(1, new(raft.Log)) {
		t.Error("it is in memory")
	}
	assert.NoError(t, logs.StoreLog(testLogs(1, 1)[0]))
}

// A badSector is a log with one entry that cannot be read while Raft runs.
type badSector struct {
	logFile
	role func() (runs, leads bool)
	err  error
}

func (l badSector) GetLog(index uint64, entry *raft.Log) error {
	if runs, _ := l.role(); runs && index == 2 {
		return l.err
	}
	return l.logFile.GetLog(index, entry)
}

// After a restart, a node reads entries from disk to apply them as soon as it leads, and Raft
// panics if that fails. The storage stops instead: the process survives, and Raft can shut down.
// Other readers, such as replication, get an error.
func TestUnreadableEntryEndsRaftsLoop(t *testing.T) {
	for _, why := range []error{syscall.EIO, raft.ErrLogNotFound} {
		s := mustStorage(t, t.TempDir())
		o := testRaft()
		o.HeartbeatTimeout = 20 * time.Millisecond
		_, own := raft.NewInmemTransport("n1")
		trans := testTransport{own}
		if err := errors.Join(raft.BootstrapCluster(o.config(), s.failStop, s.failStop, s.snaps, trans,
			raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: trans.LocalAddr()}}}),
			s.failStop.StoreLogs(testLogs(2, 3))); err != nil {
			t.Fatal(err)
		}
		s.failStop.latest.clear()
		s.failStop.log = badSector{s.log, s.role, why}
		r, err := s.StartRaft(o, noopFSM{}, trans)
		require.NoError(t, err)
		assert.ErrorIs(t, <-s.failed, failure.ErrStorage)
		assert.ErrorIs(t, s.failStop.GetLog(2, new(raft.Log)), failure.ErrStorage)
		assert.NoError(t, r.Shutdown().Error())
	}
}

// A disk of 8,000 bytes needs a reserve of 1,000. It is low under 2,000, and recovers at 2,250.
func TestSpaceThresholds(t *testing.T) {
	s := &space{dir: t.TempDir()}
	for i, c := range []struct {
		free     int64
		full     bool // an append has just failed
		low      bool
		reserved int64
	}{
		{1999, false, true, 0}, {2249, false, true, 0}, {2250, false, false, 1000},
		{1000, false, false, 1000}, {999, false, true, 1000}, // the reserve counts as free
		{raftlog.SegmentSize - 1, true, true, 1000}, {raftlog.SegmentSize, true, false, 1000},
	} {
		s.now.Full = c.full
		got, err := s.update(c.free, 8000, 0)
		want := Space{Free: c.free, Size: 8000, Low: c.low, Full: c.full && c.low}
		if reserve, _ := os.ReadFile(s.reserve()); err != nil || got != want || int64(len(reserve)) != c.reserved {
			t.Errorf("step %d: %+v with %d bytes reserved, %v", i, got, len(reserve), err)
		}
	}
}

func TestReserveGrowsWithSnapshots(t *testing.T) {
	s := writtenStorage(t, t.TempDir())
	takeSnapshot(t, s, 5)
	list, _ := s.snaps.List()
	_, err := s.CheckSpace()
	require.NoError(t, err)
	if info, err := os.Stat(s.space.reserve()); err != nil || info.Size() != raftlog.SegmentSize+list[0].Size {
		t.Errorf("got %+v, %v; want a reserve of one segment and one snapshot", info, err)
	}
	s.space.now.Low = true
	assert.NoError(t, errors.Join(s.space.release(), s.space.release()), "releasing the reserve twice")
	if err := os.MkdirAll(filepath.Join(s.space.reserve(), "x"), 0o700); err != nil || s.space.release() == nil {
		t.Errorf("a reserve that cannot be removed counts as released: %v", err)
	}
}

// After a restart, Raft applies entries that are only on disk, and the storage keeps running.
func TestEntriesAreAppliedFromDisk(t *testing.T) {
	s, o := mustStorage(t, t.TempDir()), testRaft()
	machine := channelFSM{applied: make(chan uint64, 1)}
	o.HeartbeatTimeout = 20 * time.Millisecond
	_, own := raft.NewInmemTransport("n1")
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}
	err := raft.BootstrapCluster(o.config(), s.failStop, s.failStop, s.snaps, own, members)
	require.NoError(t, errors.Join(err, s.failStop.StoreLogs(testLogs(2, 2))))
	s.failStop.latest.clear()
	r, err := s.StartRaft(o, machine, testTransport{own})
	require.NoError(t, err)
	defer func() { _ = r.Shutdown().Error() }()
	select {
	case <-machine.applied:
	case err := <-s.failed:
		t.Errorf("got %v; want no failure", err)
	}
}

type channelFSM struct {
	noopFSM
	applied chan uint64
}

func (m channelFSM) Apply(entry *raft.Log) any { m.applied <- entry.Index; return nil }
