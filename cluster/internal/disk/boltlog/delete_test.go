package boltlog

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func reclaimAll(t *testing.T, l *Log) {
	for l.Reclaimable() {
		require.NoError(t, l.Reclaim())
	}
}

// inFile counts the entries up to last that the file has, whether or not they are deleted.
func inFile(l *Log, last uint64) (count int) {
	for index := range last {
		if l.store.GetLog(index+1, new(raft.Log)) == nil {
			count++
		}
	}
	return count
}

func reopen(t *testing.T, l *Log, dir string, want span) *Log {
	t.Helper()
	require.NoError(t, l.Close())
	l = mustOpen(t, dir)
	require.Equal(t, want, span{l.first, l.last})
	return l
}

func TestEntriesAreErasedInSteps(t *testing.T) {
	const last = reclaimEntriesMax + 100
	for _, high := range []uint64{last - 1, last} {
		l, _ := newLog(t, last)
		require.NoError(t, l.DeleteRange(1, high))
		require.Equal(t, last, inFile(l, last))
		require.EqualValues(t, 1, l.preload(l.nextStep(), 0), "a step ends when its time is up")
		require.NoError(t, l.Reclaim())
		require.GreaterOrEqual(t, inFile(l, last), 100)
		reclaimAll(t, l)
		require.EqualValues(t, last-high, inFile(l, last))
	}
}

// Neither a compaction nor its reads need the mutex that appends wait for.
func TestCompactionBeginsDuringAnAppend(t *testing.T) {
	l, _ := newLog(t, 9)
	l.Watch(func() {
		require.NoError(t, l.DeleteRange(1, 4))
		require.Positive(t, l.preload(l.nextStep(), reclaimReadingMax))
	})
	require.NoError(t, l.StoreLogs(testEntries(10, 10)))
	require.EqualValues(t, 5, l.first)
}

// The time limit of a waiting append restarts with each transaction before it.
func TestEveryTransactionIsProgress(t *testing.T) {
	l, _ := newLog(t, 9)
	steps := 0
	l.Watch(func() { steps++ })
	require.NoError(t, errors.Join(l.DeleteRange(1, 4), l.Reclaim()))
	require.Equal(t, 2, steps)
}

//fault:bolt-erases-within-bounds
func TestInterruptedCompaction(t *testing.T) {
	l, dir := newLog(t, 1)
	for range 2 {
		last := l.last + reclaimEntriesMax + 100
		require.NoError(t, errors.Join(l.StoreLogs(testEntries(l.last+1, last)), l.DeleteRange(1, last-2), l.Reclaim()))
		l = reopen(t, l, dir, span{last - 1, last})
		require.Equal(t, 2, inFile(l, last))
		require.NoError(t, errors.Join(l.DeleteRange(1, last-1), l.Reclaim()))
		l = reopen(t, l, dir, span{last, last})
	}
}

// The process dies between the two transactions that delete a suffix.
func TestInterruptedDeletion(t *testing.T) {
	l, dir := newLog(t, 9)
	for range 2 {
		require.NoError(t, l.shorten(6, 9))
		l = reopen(t, l, dir, span{1, 9})
	}
	require.NoError(t, l.DeleteRange(1, 9))
	require.Zero(t, inFile(reopen(t, l, dir, span{}), 9))
}

// After a snapshot, the log restarts among its deleted entries, or far beyond them.
//
//fault:bolt-revives-deleted-entries
func TestEmptiedLogRestartsAnywhere(t *testing.T) {
	for _, first := range []uint64{1, 5, 9, 10, 1 << 40} {
		l, dir := newLog(t, 9)
		for range 2 {
			require.NoError(t, errors.Join(l.DeleteRange(1, l.last), l.StoreLogs(testEntries(first, first+1))))
		}
		reclaimAll(t, l)
		reopen(t, l, dir, span{first, first + 1})
	}
}
