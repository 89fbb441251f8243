package raftlog

import (
	"errors"
	"syscall"
	"testing"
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
	if err != nil {
		t.Fatal(err)
	}
	full = true
	next := uint64(1)
	for ; err == nil; next++ {
		err = l.StoreLogs(testEntries(next, next, 1))
	}
	next-- // this one failed
	if !errors.Is(err, ErrFull) || !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if last, err := l.LastIndex(); err != nil || last != next-1 {
		t.Fatalf("the last entry is %d (%v), want %d", last, err, next-1)
	}
	if err := l.MakeRoom(); !errors.Is(err, ErrFull) {
		t.Fatal(err)
	}
	full = false
	for range 3 {
		if err := l.StoreLogs(testEntries(next, next, 1)); err != nil {
			t.Fatal(err)
		}
		next++
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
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
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	full = true
	if err := l.StoreLogs(testEntries(1, 1, 1)); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrFull) {
		t.Fatal(err)
	}
	full = false
	if err := l.StoreLogs(testEntries(1, 1, 1)); err == nil {
		t.Fatal("it goes on")
	}
}
