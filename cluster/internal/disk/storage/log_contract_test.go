package storage

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// A testLog is a log of one kind, across restarts.
type testLog struct {
	logStore
	kind  LogKind
	path  string
	owner raftlog.Owner
}

func newTestLog(t require.TestingT, kind LogKind, dir string) *testLog {
	l := &testLog{kind: kind, path: filepath.Join(dir, datadir.LogDir), owner: raftlog.Owner{1}}
	require.NoError(t, kind.create(l.path, l.owner))
	l.open(t)
	return l
}

func (l *testLog) open(t require.TestingT) {
	store, err := l.kind.open(l.path, l.owner)
	require.NoError(t, err)
	l.logStore = store
}

func (l *testLog) reopen(t require.TestingT) {
	require.NoError(t, l.Close())
	l.open(t)
}

// file returns the path of a short log's only file.
func (l *testLog) file(t *testing.T) string {
	files, err := filepath.Glob(filepath.Join(l.path, "*"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	return files[0]
}

// forEachKind runs a clause of the contract on a new log of each kind.
func forEachKind(t *testing.T, clause func(t *testing.T, l *testLog)) {
	for _, kind := range []LogKind{WAL, BoltDB} {
		t.Run(string(kind), func(t *testing.T) {
			l := newTestLog(t, kind, t.TempDir())
			defer func() { assert.NoError(t, l.Close()) }()
			clause(t, l)
		})
	}
}

func describeEntry(e *raft.Log) string {
	return fmt.Sprintf("%d/%d %v %x %q %v",
		e.Index, e.Term, e.Type, crc32.ChecksumIEEE(e.Data), e.Extensions, e.AppendedAt.UTC())
}

// describeLog returns all entries, and checks that there are none outside the log's bounds.
func describeLog(t require.TestingT, l raft.LogStore) (entries []string) {
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	var entry raft.Log
	for index := max(first, 1); index <= last; index++ {
		require.NoError(t, l.GetLog(index, &entry))
		entries = append(entries, describeEntry(&entry))
	}
	for _, index := range []uint64{first - 1, last + 1} {
		require.Equal(t, raft.ErrLogNotFound, l.GetLog(index, &entry)) // Raft compares with ==
	}
	return entries
}

//fault:bolt-ack-before-commit
func TestLogKeepsEveryField(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		require.Empty(t, describeLog(t, l))
		full := &raft.Log{Index: 7, Term: 2, Type: raft.LogConfiguration, Data: make([]byte, 300<<10),
			Extensions: []byte("more"), AppendedAt: time.Now()}
		bare := &raft.Log{Index: 8, Term: 3}
		want := []string{describeEntry(full), describeEntry(bare)}
		require.NoError(t, l.StoreLog(full))
		require.NoError(t, l.Append([]*raft.Log{bare}))
		require.Equal(t, want, describeLog(t, l), "before the fsync")
		require.NoError(t, l.Sync())
		l.reopen(t)
		require.Equal(t, want, describeLog(t, l))
		require.Equal(t, want[0], describeEntry(full), "the caller's entry")
	})
}

func TestLogRejectsGaps(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		require.True(t, l.IsMonotonic())
		require.Error(t, l.StoreLogs(testLogs(0, 1)))
		require.NoError(t, l.StoreLogs(testLogs(1, 5)))
		require.Error(t, l.StoreLogs(testLogs(7, 7)))
		require.Error(t, l.StoreLogs(testLogs(5, 6)))
		require.Error(t, l.StoreLogs(append(testLogs(6, 6), testLogs(8, 8)...)))
		require.Error(t, l.DeleteRange(2, 4))
		l.reopen(t)
		wantLogs(t, l, 1, 5)
	})
}

func TestLogRestartsAfterASnapshot(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		require.NoError(t, l.StoreLogs(testLogs(1, 5)))
		require.NoError(t, l.DeleteRange(0, math.MaxUint64))
		wantLogs(t, l, 0, 0)
		require.NoError(t, l.StoreLogs(testLogs(90, 92)))
		l.reopen(t)
		wantLogs(t, l, 90, 92)
	})
}

// Raft appends, compacts and replicates on separate goroutines.
func TestLogCompactsDuringAppends(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		require.NoError(t, l.StoreLogs(testLogs(1, 100)))
		var group sync.WaitGroup
		for i := uint64(1); i <= 30; i++ {
			group.Go(func() { assert.NoError(t, errors.Join(l.Append(testLogs(100+i, 100+i)), l.Sync())) })
			group.Go(func() { assert.NoError(t, l.DeleteRange(i, i)) })
			for range 100 {
				last, _ := l.LastIndex()
				assert.NoError(t, l.GetLog(last, new(raft.Log)))
				assert.Contains(t, []error{nil, raft.ErrLogNotFound}, l.GetLog(i, new(raft.Log)))
			}
			group.Wait()
		}
		wantLogs(t, l, 31, 130)
	})
}

func TestLogFailsAfterClose(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		require.NoError(t, errors.Join(l.StoreLogs(testLogs(1, 1)), l.Close()))
		require.ErrorContains(t, l.StoreLogs(testLogs(2, 2)), "closed")
		require.ErrorContains(t, l.GetLog(1, new(raft.Log)), "closed")
		require.ErrorContains(t, l.DeleteRange(1, 1), "closed")
	})
}

func TestLogRejectsAnotherOwner(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		require.NoError(t, l.Close())
		_, err := l.kind.open(l.path, raftlog.Owner{2})
		require.ErrorContains(t, err, "belongs to another data directory")
	})
}

//fault:bolt-trusts-pages
func TestLogRejectsALostFile(t *testing.T) {
	for name, lose := range map[string]func(path string) error{
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"zeros":   func(path string) error { return os.WriteFile(path, make([]byte, 1<<20), 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachKind(t, func(t *testing.T, l *testLog) {
				require.NoError(t, errors.Join(l.Close(), lose(l.file(t))))
				_, err := l.kind.open(l.path, l.owner)
				require.ErrorIs(t, err, raftlog.ErrDamaged)
			})
		})
	}
}

// A node refuses the log and leaves it as it is. An offline backup gets the earlier entries.
//
//fault:bolt-ignores-checksum
func TestLogRejectsACorruptEntry(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		for _, entry := range testLogs(1, 5) {
			entry.Data = fmt.Append(nil, "payload ", entry.Index)
			require.NoError(t, l.StoreLog(entry))
		}
		require.NoError(t, l.Close())
		data, err := os.ReadFile(l.file(t))
		require.NoError(t, err)
		data = bytes.ReplaceAll(data, []byte("payload 3"), []byte("Payload 3"))
		writeAll(t, l.file(t), data)

		_, err = l.kind.open(l.path, l.owner)
		require.ErrorIs(t, err, raftlog.ErrDamaged)
		l.logStore, err = readLog(l.path, l.owner)
		require.ErrorIs(t, err, raftlog.ErrDamaged)
		require.Len(t, describeLog(t, l), 2)
		after, err := os.ReadFile(l.file(t))
		require.NoError(t, err)
		require.True(t, bytes.Equal(data, after), "the file has changed")
	})
}

// A crash before the rename that creates a log commits the directory to neither store.
func TestUnfinishedLogIsDiscarded(t *testing.T) {
	forEachKind(t, func(t *testing.T, l *testLog) {
		require.NoError(t, errors.Join(l.Close(), os.Rename(l.path, l.path+datadir.TemporarySuffix)))
		other := map[LogKind]LogKind{WAL: BoltDB, BoltDB: WAL}[l.kind]
		log, err := openLog(filepath.Dir(l.path), datadir.Record{}, other)
		require.NoError(t, err)
		require.NoError(t, log.Close())
		_, err = openLog(filepath.Dir(l.path), datadir.Record{}, l.kind)
		require.ErrorContains(t, err, "its log store is "+string(other))
	})
}

// Both stores accept the same calls, valid or not, and then have the same entries.
func TestLogStoresAgree(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		wal := newTestLog(r, WAL, t.TempDir())
		bolt := newTestLog(r, BoltDB, t.TempDir())
		defer func() { require.NoError(r, errors.Join(wal.Close(), bolt.Close(), os.RemoveAll(wal.path))) }()
		both := func(call func(*testLog) error) {
			require.Equal(r, fmt.Sprint(call(wal)), fmt.Sprint(call(bolt)))
		}
		var first, last uint64
		r.Repeat(map[string]func(*rapid.T){
			"store": func(r *rapid.T) {
				entries := drawEntries(r, last)
				both(func(l *testLog) error { return l.StoreLogs(entries) })
			},
			"append": func(r *rapid.T) {
				entries := drawEntries(r, last)
				both(func(l *testLog) error { return l.Append(entries) })
			},
			"delete": func(r *rapid.T) {
				index := rapid.Uint64Range(max(first, 1)-1, last+1)
				low := index.Draw(r, "low")
				high := rapid.OneOf(index, rapid.Just(last)).Draw(r, "high")
				both(func(l *testLog) error { return errors.Join(l.MakeRoom(), l.DeleteRange(low, high)) })
			},
			"reopen": func(r *rapid.T) {
				// In the WAL, a deleted suffix can reappear until the next append, and a prefix
				// even after it.
				both(func(l *testLog) error { return l.StoreLogs(testLogs(last+1, last+1)) })
				wal.reopen(r)
				bolt.reopen(r)
				require.NoError(r, wal.DeleteRange(0, max(first, 1)-1))
			},
			"": func(r *rapid.T) {
				require.Equal(r, describeLog(r, wal), describeLog(r, bolt))
				first, _ = wal.FirstIndex()
				last, _ = wal.LastIndex()
			},
		})
	})
}

// drawEntries returns entries that usually follow last.
func drawEntries(r *rapid.T, last uint64) []*raft.Log {
	first := last + rapid.SampledFrom([]uint64{1, 1, 1, 1, 2, 50}).Draw(r, "step")
	entries := testLogs(first, first+rapid.Uint64Range(0, 12).Draw(r, "count")-1)
	for _, entry := range entries {
		entry.Term = rapid.Uint64Range(1, 9).Draw(r, "term")
		entry.Data = bytes.Repeat(entry.Data, rapid.IntRange(0, 9000).Draw(r, "size"))
		entry.Extensions = rapid.SliceOfN(rapid.Byte(), 0, 3).Draw(r, "extensions")
	}
	return entries
}
