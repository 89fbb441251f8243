//go:build unix

package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// unsyncable returns a file with the given name that accepts writes, but fails to fsync.
func unsyncable(t *testing.T, name string) *os.File {
	t.Helper()
	fd, err := unix.Open(os.DevNull, unix.O_RDWR|unix.O_CLOEXEC, 0)
	require.NoError(t, err)
	return os.NewFile(uintptr(fd), name)
}

// If the fsync fails, the append is not acknowledged.
//
//fault:ack-before-fsync
func TestAppendIsSynced(t *testing.T) {
	l := mustOpen(t, testDir(t))
	mustStore(t, l, testEntries(1, 1, 1)...)
	sound := l.tail.file
	l.tail.file = unsyncable(t, sound.Name())
	sound.Close()
	if err := l.StoreLogs(testEntries(2, 2, 1)); !errors.Is(err, syscall.EINVAL) {
		t.Fatal("a write that was not flushed is acknowledged:", err)
	}
	if last, _ := l.LastIndex(); last != 1 {
		t.Error("it is in the log:", last)
	}
}

// Entries written by Append are fsynced by Sync, or otherwise before the next write.
//
//fault:ack-before-fsync
func TestDeferredSync(t *testing.T) {
	for what, next := range map[string]func(l *Log) error{
		"Flush":          (*Log).Sync,
		"the next write": func(l *Log) error { return l.Append(testEntries(2, 2, 1)) },
	} {
		l := mustOpen(t, testDir(t))
		require.NoError(t, errors.Join(l.Append(testEntries(1, 1, 1)), l.Sync(), l.Sync()))
		sound := l.tail.file
		l.tail.file = unsyncable(t, sound.Name())
		sound.Close()
		require.NoError(t, l.Append(testEntries(2, 2, 1)))
		if err := next(l); !errors.Is(err, syscall.EINVAL) {
			t.Errorf("%s: got %v; want %v", what, err, syscall.EINVAL)
		}
		assert.ErrorIs(t, l.StoreLogs(testEntries(3, 3, 1)), syscall.EINVAL, "after a flush that failed")
	}
}

// A segment is fsynced before it is renamed, and its directory before anything is written to it.
func TestSegmentIsSynced(t *testing.T) {
	const content = "its content"
	for what, spoil := range map[string]func(l *Log){
		content: func(l *Log) {
			l.spare = unsyncable(t, filepath.Join(l.dir, spareName))
			require.NoError(t, os.WriteFile(l.spare.Name(), nil, 0o600))
		},
		"its name": func(l *Log) {
			l.directory.Close()
			l.directory = unsyncable(t, l.dir)
		},
	} {
		dir := testDir(t)
		l := mustOpen(t, dir)
		spoil(l)
		var err error
		for i := uint64(1); err == nil && l.tail.number == 1; i++ {
			err = l.StoreLogs(testEntries(i, i, 1))
		}
		if !errors.Is(err, syscall.EINVAL) {
			t.Errorf("%s was not flushed, but the append succeeded: %v", what, err)
		}
		if named := segmentFiles(t, dir); what == content && len(named) > 1 {
			t.Errorf("%v: it has its name", named)
		}
	}
}

// A record is valid only in its segment and at its offset, so stale or misdirected data is never
// mistaken for a record.
func TestRecordIsValidOnlyAtItsPosition(t *testing.T) {
	h := entryHead(&raft.Log{Index: 1, Term: 1}, 1)
	data := appendRecord(nil, 7, 640, h, []byte("payload"))
	for what, c := range map[string]struct {
		seed   uint32
		offset int64
		fine   bool
	}{
		"as it was written": {7, 640, true}, "in another segment": {8, 640, false},
		"in another place": {7, 648, false}, "very far away": {7, 640 + 1<<32, false},
	} {
		if _, _, err := readRecord(data, c.seed, c.offset); (err == nil) != c.fine {
			t.Errorf("%s: got %v; want valid: %t", what, err, c.fine)
		}
	}
}
