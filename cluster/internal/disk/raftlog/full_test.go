package raftlog

import (
	"errors"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// An append that finds the disk full changes nothing, and succeeds once there is space.
func TestFullDiskChangesNothing(t *testing.T) {
	dir, full := testDir(t), false
	l, err := open(dir, testMark, testSize, func(name string) error {
		if full && name == "allocate" {
			return syscall.ENOSPC
		}
		return nil
	})
	require.NoError(t, err)
	full = true
	next := uint64(1)
	for ; err == nil; next++ {
		err = l.StoreLogs(testEntries(next, next, 1))
	}
	next-- // this one failed
	if !errors.Is(err, ErrFull) || !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v; want ErrFull and ENOSPC", err)
	}
	if last, err := l.LastIndex(); err != nil || last != next-1 {
		t.Fatalf("the last entry is %d (%v), want %d", last, err, next-1)
	}
	require.ErrorIs(t, l.MakeRoom(), ErrFull)
	full = false
	for range 3 {
		require.NoError(t, l.StoreLogs(testEntries(next, next, 1)))
		next++
	}
	require.NoError(t, l.Close())
	l = mustOpen(t, dir)
	if last, err := l.LastIndex(); err != nil || last != next-1 {
		t.Fatalf("the last entry is %d (%v), want %d", last, err, next-1)
	}
}

// Running out of space in the middle of a write is different: part of it might be on disk, so all
// later appends fail.
func TestWriteWithoutSpaceIsFinal(t *testing.T) {
	full := false
	l, err := open(testDir(t), testMark, testSize, func(name string) error {
		if full && name == "write" {
			return syscall.ENOSPC
		}
		return nil
	})
	require.NoError(t, err)
	defer l.Close()
	full = true
	if err := l.StoreLogs(testEntries(1, 1, 1)); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrFull) {
		t.Fatalf("got %v; want ENOSPC, and not ErrFull", err)
	}
	full = false
	if err := l.StoreLogs(testEntries(1, 1, 1)); err == nil {
		t.Fatal("it goes on")
	}
}
