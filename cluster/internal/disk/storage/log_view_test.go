package storage

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// A node has entries 4 to 6 of term 1, which were never committed. The leader of term 2 sends it a
// snapshot that ends with entry 3, and then entry 4.
//
//fault:raft-keeps-conflicting-log
//fault:raft-misses-removed-entries
func TestSnapshotReplacesALongerLog(t *testing.T) {
	leader := writtenStorage(t, t.TempDir())
	takeSnapshotOf(t, leader, 3, 2)
	list, err := leader.snaps.List()
	require.NoError(t, err)
	meta, content, err := leader.snaps.Open(list[0].ID)
	require.NoError(t, err)
	defer content.Close()
	state, err := io.ReadAll(content)
	require.NoError(t, err)

	s := mustStorage(t, t.TempDir())
	_, own := raft.NewInmemTransport("n1")
	address, from := raft.NewInmemTransportWithTimeout("n2", clustertest.Timeout)
	from.Connect("n1", own)
	r, err := s.StartRaft(testRaft(), noopFSM{}, testTransport{own})
	require.NoError(t, err)
	defer func() {
		assert.NoError(t, r.Shutdown().Error())
	}()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte(address)}
	store := func(term uint64, entries []*raft.Log) {
		t.Helper()
		// There is no previous entry, as after skipSnapshot in package raftpatch.
		q, a := raft.AppendEntriesRequest{RPCHeader: header, Term: term, Entries: entries}, raft.AppendEntriesResponse{}
		if err := from.AppendEntries("n1", "n1", &q, &a); err != nil || !a.Success {
			t.Fatalf("the node refuses entry %d: %+v, %v", entries[0].Index, a, err)
		}
	}
	store(1, testLogs(1, 6))
	install := raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: meta.Version, Term: 2, LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
		Size: meta.Size,
	}
	var a raft.InstallSnapshotResponse
	if err := from.InstallSnapshot("n1", "n1", &install, &a, bytes.NewReader(state)); err != nil || !a.Success {
		t.Fatalf("got %+v, %v; want success", a, err)
	}
	store(2, []*raft.Log{{Index: 4, Term: 2}})
	wantLogs(t, s.failStop, 4, 4)
	if last := r.LastIndex(); last != 4 {
		t.Error("raft takes entry", last, "for the last one")
	}
}

// A node installs a snapshot, empties its log, and restarts twice before the next append. The log's
// second segment begins with entry 4. Entries that reappear must not leave a gap after the
// snapshot, and segments that the snapshot covers must not take up space.
func TestRestartWithAnEmptiedLog(t *testing.T) {
	for snapshot, segments := range map[uint64]int{2: 2, 3: 2, 4: 1, 9: 1} {
		dir := t.TempDir()
		s := writtenStorage(t, dir)
		for _, entry := range testLogs(1, 6) {
			entry.Data = make([]byte, 300<<10)
			require.NoError(t, s.failStop.StoreLog(entry))
		}
		takeSnapshotOf(t, s, snapshot, 2)
		require.NoError(t, logView{s.failStop, s.log.MakeRoom, s.SnapshotIndex}.DeleteRange(1, 6))
		s.close(t)
		files, err := os.ReadDir(filepath.Join(dir, datadir.LogDir))
		require.NoError(t, err)
		for range 2 {
			s = mustStorage(t, dir)
			wantLogs(t, s.failStop, 0, 0)
			s.close(t)
		}
		if len(files) != segments {
			t.Errorf("snapshot at %d: got %v; want %d segments", snapshot, files, segments)
		}
	}
}

// A node with a full disk has entries that conflict with the leader's. If it deleted them, Raft
// would still assume that it has them, and would acknowledge entries that follow them in a third
// node's log.
func TestContradictedEntriesStayOnAFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		snapshot, first uint64
		want            error
	}{
		"the end of the log": {0, 3, raftlog.ErrFull},
		"the whole log":      {0, 1, raftlog.ErrFull},
		"a snapshot has it":  {5, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			store := newFakeStore()
			logs, failures := newFailStop(store, time.Hour)
			require.NoError(t, logs.StoreLogs(testLogs(1, 5)))
			view := logView{logs, func() error { return raftlog.ErrFull }, func() uint64 { return c.snapshot }}
			if err := view.DeleteRange(c.first, 5); !errors.Is(err, c.want) || len(failures) > 0 {
				t.Fatalf("got %v, %v; want %v and no failure", err, len(failures), c.want)
			}
			if last, err := view.LastIndex(); err != nil || (last == 5) != (c.want != nil) {
				t.Error("the last entry is", last, err)
			}
		})
	}
}

// Only an empty log has placeholders, and only after the snapshot.
func TestPlaceholderEntries(t *testing.T) {
	for _, c := range []struct {
		last, index uint64
		want        error
	}{{0, 3, raft.ErrLogNotFound}, {0, 4, nil}, {4, 5, raft.ErrLogNotFound}} {
		logs, _ := newFailStop(newFakeStore(), time.Hour)
		require.NoError(t, logs.StoreLogs(testLogs(4, c.last)))
		view := logView{logs, func() error { return raftlog.ErrFull }, func() uint64 { return 3 }}
		if err := view.GetLog(c.index, new(raft.Log)); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v; want %v", c, err, c.want)
		}
		assert.NoError(t, view.DeleteRange(3, 3), "the snapshot's last entry is not deleted on a full disk")
	}
}

// The latest entries are served from memory, even when their indexes wrap around.
func TestLatestEntries(t *testing.T) {
	var l latestEntries
	n := uint64(len(l))
	l.add(testLogs(1, n+1))
	for i := range n + 3 {
		var e raft.Log
		if got := l.get(i, &e); got != (i > 1 && i <= n+1) || got && e.Index != i {
			t.Errorf("entry %d: %t, %+v", i, got, e)
		}
	}
}

// Writing is true only during a write. Each append is reported with its duration.
func TestWritesAreReported(t *testing.T) {
	dir := t.TempDir()
	mustStorage(t, dir).close(t)
	var written, stored int
	s, err := Open(dir, Options{
		WriteTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler),
		OnStored: func() { stored++ },
	})
	require.NoError(t, err)
	defer s.Close()
	options := testRaft()
	options.OnWrite = func(time.Duration) { written++ }
	_, own := raft.NewInmemTransport("n1")
	r, err := s.StartRaft(options, noopFSM{}, testTransport{own})
	require.NoError(t, err)
	require.NoError(t, r.Shutdown().Error())
	if err := s.failStop.StoreLogs(testLogs(1, 2)); err != nil || written != 1 || stored != 1 {
		t.Errorf("%d writes and %d appends reported, %v", written, stored, err)
	}
	during := false
	_ = s.failStop.write("test", func() error { during = s.Writing(); return nil })
	if !during || s.Writing() {
		t.Errorf("writing during a write: %t, after it: %t", during, s.Writing())
	}
}
