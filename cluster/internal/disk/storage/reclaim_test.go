package storage

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// slowPages is a paged log whose steps only take time.
type slowPages struct {
	step      time.Duration
	left      atomic.Int32
	crowded   bool
	available int64
}

func (p *slowPages) Reclaimable() bool        { return p.left.Load() > 0 }
func (p *slowPages) SetAvailable(bytes int64) { p.available = bytes }
func (p *slowPages) Crowded() bool            { return p.crowded }

func (p *slowPages) Reclaim() error {
	time.Sleep(p.step)
	p.left.Add(-1)
	return nil
}

// A compaction can take any time, and ends a shortage of space. Only a step that hangs is fatal.
func TestEachStepOfACompactionHasItsOwnLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, failures := newFailStop(newFakeStore(), time.Second)
		pages := &slowPages{step: 2 * HangTimeout(time.Second)}
		room := &space{paged: pages}
		defer startReclaiming(pages, logs, room)()
		compact := func() {
			synctest.Wait()
			room.stored(raftlog.ErrFull)
			pages.left.Store(50)
			require.NoError(t, logs.DeleteRange(1, 1))
			time.Sleep(time.Hour)
			synctest.Wait()
		}
		for range 2 {
			compact()
			require.Empty(t, failures)
			require.Zero(t, pages.left.Load())
			require.False(t, room.read().Full)
		}
		pages.step = time.Minute
		compact()
		require.ErrorContains(t, <-failures, "the disk hangs")
	})
}

func TestCloseGivesUpOnAHungCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, _ := newFailStop(newFakeStore(), time.Second)
		pages := &slowPages{step: time.Hour}
		pages.left.Store(1)
		s := &Storage{failStop: logs, stopReclaiming: startReclaiming(pages, logs, &space{paged: pages})}
		defer time.Sleep(pages.step)
		synctest.Wait()
		require.ErrorContains(t, s.Close(), "a write is hung")
	})
}

// A deposed leader has no room for the entries that would replace its last ones.
func TestRefusedReplacementRequestsASnapshot(t *testing.T) {
	logs, _ := newFailStop(newFakeStore(), time.Hour)
	room := &space{paged: &slowPages{crowded: true}, crowding: make(chan struct{}, 1)}
	logs.onStored = room.stored
	view := logView{logs, func() error { return raftlog.ErrFull }, func() uint64 { return 0 }}
	require.ErrorIs(t, view.DeleteRange(5, 6), raftlog.ErrFull)
	require.Len(t, room.crowding, 1)
	require.True(t, room.read().Full)
}

func TestCrowdedLogRequestsASnapshotOncePerCheck(t *testing.T) {
	pages := &slowPages{}
	room := &space{dir: t.TempDir(), paged: pages, crowding: make(chan struct{}, 9)}
	room.stored(nil)
	require.Empty(t, room.crowding)
	pages.crowded = true
	for round := range 2 {
		room.stored(nil)
		room.stored(nil)
		require.Len(t, room.crowding, round+1)
		_, err := room.check(raft.NewInmemSnapshotStore())
		require.NoError(t, err)
		require.Positive(t, pages.available)
	}
}

func TestLogLeavesWhatTheReserveLacksForASnapshot(t *testing.T) {
	pages := &slowPages{}
	room := &space{dir: t.TempDir(), paged: pages}
	require.NoError(t, room.makeReserve(100))
	for snapshot, want := range map[int64]int64{50: 1000, 300: 800, 5000: 0} {
		room.limitLog(1000, snapshot)
		require.Equal(t, want, pages.available)
	}
}

func TestPagedLogIsTriedAgainWhenAnySpaceIsFreed(t *testing.T) {
	room := &space{dir: t.TempDir(), paged: &slowPages{}}
	for _, free := range []int64{100, 200} {
		for _, full := range []bool{false, true} {
			room.stored(raftlog.ErrFull)
			now, err := room.update(free, 8000, 0)
			require.NoError(t, err)
			require.Equal(t, full, now.Full)
		}
	}
}
