package boltlog

import (
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
)

func appendSized(l *Log, size int) error {
	return l.StoreLog(&raft.Log{Index: l.last + 1, Term: 2, Data: make([]byte, size)})
}

// fill appends entries until the log refuses one. The file must stay within limit.
func fill(t *testing.T, l *Log, limit int64, size func() int) {
	t.Helper()
	for {
		last := l.last
		err := appendSized(l, size())
		require.LessOrEqual(t, l.room.size.Load(), limit)
		if err != nil {
			require.ErrorIs(t, err, raftlog.ErrFull)
			require.Equal(t, last, l.last)
			return
		}
	}
}

func largest() int { return api.EntrySizeMax }

// On a full disk, the log lives in the file that it has, however that is fragmented.
func TestLogStaysWithinItsFile(t *testing.T) {
	t.Parallel()
	l, dir := newLog(t, 1)
	require.NoError(t, l.MakeRoom())
	size := l.room.size.Load()
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range kit.Size(16, 4) {
		l.SetAvailable(0)
		require.False(t, l.Crowded())
		fill(t, l, size, func() int { return rng.IntN(api.EntrySizeMax >> rng.IntN(1+round%8)) })
		require.True(t, l.Crowded())
		if round%2 == 0 {
			l = reopen(t, l, dir, span{l.first, l.last})
		}
		require.NoError(t, l.DeleteRange(1, l.last-4))
		require.False(t, l.Crowded(), "another snapshot would not help")
		reclaimAll(t, l)
	}
}

func TestLogLeavesSpaceForSnapshotsAndRestarts(t *testing.T) {
	t.Parallel()
	const disk = 32 << 20
	l, dir := newLog(t, 0)
	l.SetAvailable(disk - l.room.size.Load())
	for !l.Crowded() {
		require.NoError(t, appendSized(l, largest()))
	}
	fill(t, l, disk/2, largest)
	for range 2 {
		l = reopen(t, l, dir, span{l.first, l.last})
		l.SetAvailable(disk - l.room.size.Load())
		require.NoError(t, appendSized(l, largest()))
		fill(t, l, disk, largest)
	}
}

// If the replacements were refused, Raft would take the deleted entries for stored.
//
//fault:bolt-refuses-after-make-room
func TestAppendAfterMakeRoomIsNotRefused(t *testing.T) {
	l, _ := newLog(t, 1)
	require.NoError(t, l.MakeRoom())
	l.SetAvailable(0)
	require.NoError(t, appendSized(l, int(l.room.size.Load()-slack)))
	require.ErrorIs(t, appendSized(l, 1), raftlog.ErrFull)
	require.ErrorIs(t, l.MakeRoom(), raftlog.ErrFull)
	require.ErrorIs(t, appendSized(l, 1), raftlog.ErrFull)
}

// A follower on a small disk can replace a suffix after a compaction, wherever its pages end.
func TestMakeRoomOnASmallDisk(t *testing.T) {
	const disk = 16 << 20
	l, _ := newLog(t, 0)
	l.SetAvailable(disk)
	for l.room.end < 7<<20 {
		require.NoError(t, appendSized(l, largest()))
	}
	require.NoError(t, l.DeleteRange(1, l.last-1))
	reclaimAll(t, l)
	require.NoError(t, l.MakeRoom())
}
