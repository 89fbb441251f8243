//go:build unix

package raftlog

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// useAllDescriptors opens files until the process runs out of descriptors. release closes them.
func useAllDescriptors(t *testing.T) (release func()) {
	t.Helper()
	var before unix.Rlimit
	require.NoError(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &before))
	var held []*os.File
	release = func() {
		for _, file := range held {
			file.Close()
		}
		held = nil
		assert.NoError(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &before))
	}
	t.Cleanup(release)
	few := before
	few.Cur = 64
	require.NoError(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &few))
	for {
		file, err := os.Open(os.DevNull)
		if OutOfDescriptors(err) {
			return release
		}
		require.NoError(t, err)
		held = append(held, file)
	}
}

// The next segment's file is created early, so a log whose tail is half full can rotate even
// without free descriptors. An append that fails for lack of descriptors changes nothing, and
// succeeds later.
func TestLogContinuesWithoutDescriptors(t *testing.T) {
	dir := testDir(t)
	l := mustOpen(t, dir)
	next := uint64(1)
	store := func() error {
		err := l.StoreLogs(testEntries(next, next, 1))
		if err == nil {
			next++
		}
		return err
	}
	until := func(met func() bool) {
		for !met() {
			if err := store(); err != nil {
				t.Fatalf("entry %d: %v", next, err)
			}
		}
	}
	until(func() bool { return l.offset > testSize/2 })
	release := useAllDescriptors(t)
	until(func() bool { return l.tail.number == 2 })
	var err error
	for l.tail.number == 2 && err == nil {
		err = store()
	}
	if !OutOfDescriptors(err) {
		t.Fatalf("in segment %d: %v", l.tail.number, err)
	}
	wantContent(t, l, testEntries(1, next-1, 1)) // of both segments; the first one is still open
	release()
	until(func() bool { return l.tail.number == 4 })
	l.Close()
	wantContent(t, mustOpen(t, dir), testEntries(1, next-1, 1))
}

// Even a long log keeps few files open.
func TestLogUsesFewDescriptors(t *testing.T) {
	dir := testDir(t)
	l := mustOpen(t, dir)
	for l.tail.number < 100 {
		last, _ := l.LastIndex()
		mustStore(t, l, testEntries(last+1, last+1, 1)...)
	}
	last, _ := l.LastIndex()
	for _, read := range []bool{true, false} {
		if read {
			wantContent(t, l, testEntries(1, last, 1))
		}
		open := 0
		for _, s := range l.segments {
			if s.file != nil {
				open++
			}
		}
		if open > 2 {
			t.Errorf("%d of %d segments are open", open, len(l.segments))
		}
		l.Close()
		if left, _ := filepath.Glob(filepath.Join(dir, "*"+temporary)); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
		l = mustOpen(t, dir)
	}
}
