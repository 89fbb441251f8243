package storage

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// openedStorage is a storage with its identity, both closed at the test's end.
type openedStorage struct {
	*Storage
	me     *datadir.Identity
	failed chan error
}

func (s *openedStorage) close(t *testing.T) {
	t.Helper()
	require.NoError(t, errors.Join(s.Close(), s.me.Close()))
}

func tryStorage(t *testing.T, dir string) (*openedStorage, error) {
	t.Helper()
	me, err := datadir.Open(dir, "n1")
	require.NoError(t, err)
	failed := make(chan error, 1)
	s, err := Open(dir, Options{
		WriteTimeout: clustertest.Timeout, Fail: func(err error) { failed <- err }, Logger: slog.New(slog.DiscardHandler),
		CheckDir: me.CheckDir,
	})
	if err != nil {
		me.Close()
		return nil, err
	}
	t.Cleanup(func() { s.Close(); me.Close() })
	return &openedStorage{s, me, failed}, nil
}

func mustStorage(t *testing.T, dir string) *openedStorage {
	t.Helper()
	s, err := tryStorage(t, dir)
	require.NoError(t, err)
	return s
}

// writtenStorage is a new storage whose term is 9, as raft would have raised it before it wrote
// entries and snapshots of lower terms.
func writtenStorage(t *testing.T, dir string) *openedStorage {
	t.Helper()
	s := mustStorage(t, dir)
	s.raiseTerm(t, 9)
	return s
}

// raiseTerm raises Raft's term and persists it, as storing an entry of that term would.
func (s *openedStorage) raiseTerm(t *testing.T, term uint64) {
	t.Helper()
	require.NoError(t, errors.Join(s.failStop.SetUint64([]byte(keyTerm), term), s.failStop.saveTerm(term)))
}

// testRaft returns the raft options of a node n1.
func testRaft() RaftOptions {
	return RaftOptions{
		Self: "n1", HeartbeatTimeout: 700 * time.Millisecond, TrailingLogs: 1024, Logger: slog.New(slog.DiscardHandler),
	}
}

func promiseSomebody(t *testing.T, me *datadir.Identity) {
	t.Helper()
	next := me.Record()
	next.Promised = member.Ref{ID: "n0", Instance: member.Instance{Hi: 1, Lo: 2}}
	require.NoError(t, me.Save(next))
}

func testLogs(first, last uint64) (logs []*raft.Log) {
	for i := first; i <= last; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 1, Type: raft.LogCommand, Data: []byte{byte(i)}})
	}
	return logs
}

func wantLogs(t *testing.T, logs raft.LogStore, first, last uint64) {
	t.Helper()
	gotFirst, err := logs.FirstIndex()
	require.NoError(t, err)
	gotLast, err := logs.LastIndex()
	require.NoError(t, err)
	if gotFirst != first || gotLast != last {
		t.Fatalf("log is %d..%d, want %d..%d", gotFirst, gotLast, first, last)
	}
}

func TestStorageKeeps(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := mustStorage(t, dir)
	promiseSomebody(t, s.me)
	require.NoError(t, s.failStop.StoreLogs(testLogs(1, 3)))
	require.NoError(t, s.failStop.StoreLog(testLogs(4, 4)[0]))
	require.NoError(t, s.failStop.SetUint64([]byte(keyTerm), 7))
	require.NoError(t, s.failStop.Set([]byte("LastVoteCand"), []byte("n0")))
	s.close(t)
	s = mustStorage(t, dir)
	wantLogs(t, s.failStop, 1, 4)
	var entry raft.Log
	if err := s.failStop.GetLog(3, &entry); err != nil || entry.Data[0] != 3 {
		t.Fatalf("got %v, %v; want entry 3", err, entry)
	}
	require.ErrorIs(t, s.failStop.GetLog(5, &entry), raft.ErrLogNotFound)
	if term, err := s.failStop.GetUint64([]byte(keyTerm)); err != nil || term != 7 {
		t.Fatalf("got %v, %v; want 7", term, err)
	}
	if vote, err := s.failStop.Get([]byte("LastVoteCand")); err != nil || string(vote) != "n0" {
		t.Fatalf("got %v, %v; want %q", vote, err, "n0")
	}
	clustertest.WantModes(t, dir)
}

func takeSnapshot(t *testing.T, s *openedStorage, index uint64) {
	t.Helper()
	takeSnapshotOf(t, s, index, 1)
}

func takeSnapshotOf(t *testing.T, s *openedStorage, index, term uint64) {
	t.Helper()
	saveSnapshot(t, s, index, term, strings.NewReader("state"))
}

// saveSnapshot writes a snapshot as Raft does, and returns its ID.
func saveSnapshot(t *testing.T, s *openedStorage, index, term uint64, state io.WriterTo) string {
	t.Helper()
	_, trans := raft.NewInmemTransport("")
	sink, err := s.snaps.Create(1, index, term, raft.Configuration{}, 1, trans)
	require.NoError(t, err)
	snapshot, err := storedFSM{FSM: &memoryFSM{state: state}}.Snapshot()
	if err == nil {
		err = snapshot.Persist(sink)
	}
	require.NoError(t, err)
	return sink.ID()
}

// A memoryFSM is its own snapshot. Restore replaces its state with a *bytes.Buffer.
type memoryFSM struct {
	noopFSM
	state io.WriterTo
}

func (m *memoryFSM) Snapshot() (raft.FSMSnapshot, error) { return m, nil }
func (m *memoryFSM) Release()                            {}

func (m *memoryFSM) Persist(sink raft.SnapshotSink) error {
	_, err := m.state.WriteTo(sink)
	return errors.Join(err, sink.Close())
}

func (m *memoryFSM) Restore(content io.ReadCloser) error {
	state, err := io.ReadAll(content)
	m.state = bytes.NewBuffer(state)
	return errors.Join(err, content.Close())
}

// A node has a snapshot and entries 3 to 5 of term 1. If it claimed to have the next entry, it
// would skip the snapshot that contains it.
func TestStorageHasEntry(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	s.snapshotted.Store(2)
	require.NoError(t, s.failStop.StoreLogs(testLogs(3, 5)))
	for _, c := range []struct {
		index, term uint64
		want        bool
	}{{1, 1, true}, {2, 1, true}, {3, 1, true}, {5, 1, true}, {5, 2, false}, {6, 1, false}} {
		if got := s.HasEntry(c.index, c.term); got != c.want {
			t.Errorf("entry %d of term %d: %t", c.index, c.term, got)
		}
	}
}

func TestStorageSnapshots(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := writtenStorage(t, dir)
	for index := range uint64(4) {
		takeSnapshot(t, s, 10+index)
	}
	list, err := s.snaps.List()
	if err != nil || len(list) != snapshotsKept || list[0].Index != 13 {
		t.Fatalf("got %v, %v; want the newest snapshots, from index 13", list, err)
	}
	_, content, err := s.snaps.Open(list[0].ID)
	require.NoError(t, err)
	require.NoError(t, skipLabel(content))
	if state, err := io.ReadAll(content); err != nil || string(state) != "state" {
		t.Fatalf("got %v, %v; want %q", state, err, "state")
	}
	content.Close()

	// A crash during a snapshot leaves a partial one.
	_, trans := raft.NewInmemTransport("")
	_, err = s.snaps.Create(1, 14, 1, raft.Configuration{}, 1, trans)
	require.NoError(t, err)
	clustertest.WantModes(t, dir)
	s.close(t)
	mustStorage(t, dir)
	entries, err := os.ReadDir(filepath.Join(dir, datadir.SnapshotDir))
	if err != nil || len(entries) != snapshotsKept {
		t.Fatalf("got %v, %v; want %d snapshots", entries, err, snapshotsKept)
	}
}

func TestStorageOfAnInterruptedCreation(t *testing.T) {
	dir := t.TempDir()
	me, err := datadir.Open(dir, "n1") // the identity must exist first
	require.NoError(t, err)
	me.Close()
	if err := os.WriteFile(filepath.Join(dir, datadir.StoreFile+datadir.TemporarySuffix), []byte("rubbish"),
		0o600); err != nil {
		t.Fatal(err)
	}
	if s := mustStorage(t, dir); s.votes.mirror.db == nil {
		t.Error("raft.db is not open")
	}
}

func TestStorageRefusesPartOfADirectory(t *testing.T) {
	t.Run("no identity", func(t *testing.T) {
		if _, err := Open(t.TempDir(), Options{Logger: slog.New(slog.DiscardHandler)}); !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("got %v; want ErrNotExist", err)
		}
	})
	t.Run("unbound without votes", func(t *testing.T) {
		dir := t.TempDir()
		mustStorage(t, dir).close(t)
		require.NoError(t, os.Remove(filepath.Join(dir, datadir.VoteFile)))
		mustStorage(t, dir) // not in use by other nodes
	})
	for part, want := range map[string]string{
		datadir.VoteFile: "vote is missing", datadir.LogDir: "log is missing",
		datadir.SnapshotDir: "snapshots is missing",
	} {
		t.Run("bound without "+part, func(t *testing.T) {
			dir := t.TempDir()
			s := mustStorage(t, dir)
			promiseSomebody(t, s.me)
			s.close(t)
			require.NoError(t, os.RemoveAll(filepath.Join(dir, part)))
			_, err := tryStorage(t, dir)
			clustertest.WantError(t, err, want)
		})
	}
	t.Run("another's log", func(t *testing.T) {
		dir, other := t.TempDir(), t.TempDir()
		mustStorage(t, dir).close(t)
		mustStorage(t, other).close(t)
		require.NoError(t, os.RemoveAll(filepath.Join(dir, datadir.LogDir)))
		require.NoError(t, os.Rename(filepath.Join(other, datadir.LogDir), filepath.Join(dir, datadir.LogDir)))
		_, err := tryStorage(t, dir)
		clustertest.WantError(t, err, "another data directory")
	})
	t.Run("damaged log", func(t *testing.T) {
		dir := t.TempDir()
		s := mustStorage(t, dir)
		require.NoError(t, s.failStop.StoreLogs(testLogs(1, 3)))
		s.close(t)
		segments, err := filepath.Glob(filepath.Join(dir, datadir.LogDir, "*"))
		if err != nil || len(segments) != 1 {
			t.Fatalf("got %v, %v; want one segment", segments, err)
		}
		damageFile(t, segments[0], 0)
		_, err = tryStorage(t, dir)
		clustertest.WantError(t, err, "keep a copy")
	})
}

// damageFile overwrites a file from the given offset on.
func damageFile(t *testing.T, path string, from int) {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	for i := from; i < len(data); i++ {
		data[i] = 0xff
	}
	require.NoError(t, os.WriteFile(path, data, 0o600))
}

// The log continues the newest snapshot, whatever a crash has left.
func TestStorageReconcilesLogAndSnapshot(t *testing.T) {
	for name, tc := range map[string]struct {
		first, last uint64 // of the log; all entries have term 1
		index, term uint64 // of the snapshot; 0 if there is none
		want        [2]uint64
		refused     string
	}{
		"no snapshot":                   {first: 1, last: 9, want: [2]uint64{1, 9}},
		"no snapshot, no beginning":     {first: 2, last: 9, refused: "a snapshot or a part of the log is missing"},
		"trailing entries":              {first: 3, last: 9, index: 5, term: 1, want: [2]uint64{3, 9}},
		"it ends with the snapshot":     {first: 3, last: 5, index: 5, term: 1, want: [2]uint64{3, 5}},
		"it begins after it":            {first: 6, last: 9, index: 5, term: 1, want: [2]uint64{6, 9}},
		"it begins with the snapshot":   {first: 5, last: 9, index: 5, term: 1, want: [2]uint64{5, 9}},
		"installed over its start":      {first: 5, last: 9, index: 5, term: 2},
		"a gap":                         {first: 7, last: 9, index: 5, term: 1, refused: "the log begins with entry 7"},
		"installed far ahead":           {first: 1, last: 4, index: 90, term: 3},
		"installed over another's":      {first: 1, last: 9, index: 5, term: 2},
		"installed over another's, end": {first: 1, last: 5, index: 5, term: 2},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := writtenStorage(t, dir)
			require.NoError(t, s.failStop.StoreLogs(testLogs(tc.first, tc.last)))
			if tc.index > 0 {
				takeSnapshotOf(t, s, tc.index, tc.term)
			}
			s.close(t)
			s, err := tryStorage(t, dir)
			if tc.refused != "" {
				clustertest.WantError(t, err, tc.refused)
				return
			}
			require.NoError(t, err)
			wantLogs(t, s.failStop, tc.want[0], tc.want[1])
			if err := s.failStop.StoreLogs(testLogs(max(tc.want[1], tc.index)+1, max(tc.want[1], tc.index)+2)); err != nil {
				t.Fatal("cannot go on:", err)
			}
		})
	}
}

// If the log does not reach back far enough, a damaged snapshot is not replaced by the previous
// one.
func TestStorageRefusesADamagedSnapshot(t *testing.T) {
	for name, logs := range map[string][]*raft.Log{
		"no log": nil, "another's log": testLogs(1, 9), "an old log": testLogs(1, 3),
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := writtenStorage(t, dir)
			require.NoError(t, s.failStop.StoreLogs(logs))
			takeSnapshotOf(t, s, 2, 1)
			takeSnapshotOf(t, s, 5, 7)
			list, err := s.snaps.List()
			if err != nil || len(list) != 2 || list[0].Index != 5 {
				t.Fatalf("got %v, %v; want two snapshots, the newest at index 5", list, err)
			}
			s.close(t)
			damageFile(t, filepath.Join(dir, datadir.SnapshotDir, list[0].ID, "state.bin"), 0)
			_, err = tryStorage(t, dir)
			clustertest.WantError(t, err, "snapshot "+list[0].ID)
		})
	}
}

// The entries between the previous snapshot and the beginning of the log are lost.
func TestStorageRefusesADamagedSnapshotBeforeAGap(t *testing.T) {
	for first, refused := range map[uint64]bool{3: false, 4: true} {
		dir := t.TempDir()
		s := writtenStorage(t, dir)
		require.NoError(t, s.failStop.StoreLogs(testLogs(first, 9)))
		takeSnapshotOf(t, s, 2, 1)
		takeSnapshotOf(t, s, 5, 1)
		list, err := s.snaps.List()
		require.NoError(t, err)
		s.close(t)
		damageFile(t, filepath.Join(dir, datadir.SnapshotDir, list[0].ID, contentFile), 0)
		if _, err = tryStorage(t, dir); (err != nil) != refused {
			t.Errorf("the log begins with %d: %v", first, err)
		}
	}
}

// Nor is a snapshot skipped if its meta.json is corrupt, or makes it look older than the previous
// one.
func TestStorageRefusesASnapshotThatIsNotListed(t *testing.T) {
	for name, damage := range map[string]func(data []byte) []byte{
		"empty":         func([]byte) []byte { return nil },
		"another order": func(data []byte) []byte { return bytes.Replace(data, []byte(`"Term":7`), []byte(`"Term":0`), 1) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := writtenStorage(t, dir)
			takeSnapshotOf(t, s, 2, 1)
			takeSnapshotOf(t, s, 5, 7)
			list, err := s.snaps.List()
			if err != nil || len(list) != 2 || list[0].Index != 5 {
				t.Fatalf("got %v, %v; want two snapshots, the newest at index 5", list, err)
			}
			s.close(t)
			path := filepath.Join(dir, datadir.SnapshotDir, list[0].ID, "meta.json")
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			changed := damage(data)
			if bytes.Equal(changed, data) {
				t.Fatalf("nothing to damage in %s", data)
			}
			require.NoError(t, os.WriteFile(path, changed, 0o600))
			_, err = tryStorage(t, dir)
			clustertest.WantError(t, err, "snapshot "+list[0].ID)
		})
	}
}

// A bootstrap node that crashed between the two bootstrap writes can bootstrap again.
func TestStorageUndoesAPartialBootstrap(t *testing.T) {
	dir := t.TempDir()
	s := mustStorage(t, dir)
	next := s.me.Record()
	next.Cluster, next.Promised, next.InitialMembers = member.ClusterID{1}, next.Ref,
		[]datadir.InitialMember{{Ref: next.Ref, Address: "127.0.0.1:1"}}
	require.NoError(t, s.me.Save(next))
	s.raiseTerm(t, 1)
	s.close(t)

	s = mustStorage(t, dir)
	o := testRaft()
	_, trans := raft.NewInmemTransport("127.0.0.1:1")
	configuration := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "127.0.0.1:1"}}}
	bootstrap := func() error {
		return raft.BootstrapCluster(o.config(), s.failStop, s.failStop, s.snaps, trans, configuration)
	}
	require.NoError(t, bootstrap())
	require.ErrorIs(t, bootstrap(), raft.ErrCantBootstrap)
	s.close(t)
	s = mustStorage(t, dir)
	wantLogs(t, s.failStop, 1, 1)
	if term, err := s.failStop.GetUint64([]byte(keyTerm)); err != nil || term != 1 {
		t.Fatalf("got %v, %v; want 1", term, err)
	}
}

// fakeStore is a log in memory that can be made to fail or hang.
type fakeStore struct {
	raft.InmemStore
	deleted [][2]uint64
	steps   func() // called during a deletion; may be nil
	err     error
	panics  bool
	hang    chan struct{}
}

func newFakeStore() *fakeStore { return &fakeStore{InmemStore: *raft.NewInmemStore()} }

func (f *fakeStore) check() error {
	if f.hang != nil {
		<-f.hang
	}
	if f.panics {
		panic("assertion failed: page is not a leaf")
	}
	return f.err
}

func (f *fakeStore) StoreLogs(logs []*raft.Log) error {
	return errors.Join(f.check(), f.InmemStore.StoreLogs(logs))
}

func (f *fakeStore) Append(logs []*raft.Log) error { return f.StoreLogs(logs) }
func (f *fakeStore) Sync() error                   { return f.check() }
func (f *fakeStore) IsMonotonic() bool             { return true }

func (f *fakeStore) GetLog(index uint64, log *raft.Log) error {
	if err := f.check(); err != nil {
		return err
	}
	return f.InmemStore.GetLog(index, log)
}

func (f *fakeStore) SetUint64(key []byte, value uint64) error {
	if err := f.check(); err != nil {
		return err
	}
	return f.InmemStore.SetUint64(key, value)
}

func (f *fakeStore) DeleteRange(low, high uint64) error {
	f.deleted = append(f.deleted, [2]uint64{low, high})
	if f.steps != nil {
		f.steps()
	}
	return errors.Join(f.check(), f.InmemStore.DeleteRange(low, high))
}

func idle() (runs, leads bool)      { return false, false }
func following() (runs, leads bool) { return true, false }
func leading() (runs, leads bool)   { return true, true }

// newFailStop wraps a store in a failStop, and returns a channel with its failures.
func newFailStop(store logFile, writeTimeout time.Duration) (*failStop, chan error) {
	failures := make(chan error, 9)
	return &failStop{
		log: store, role: idle, writeTimeout: writeTimeout, onFail: func(err error) { failures <- err },
	}, failures
}

func TestStorageStopsAtTheFirstFailure(t *testing.T) {
	for name, fail := range map[string]func(*fakeStore){
		"error": func(s *fakeStore) { s.err = io.ErrShortWrite },
		"panic": func(s *fakeStore) { s.panics = true },
	} {
		for _, what := range []string{"append", "delete", "read"} {
			t.Run(name+" of "+what, func(t *testing.T) {
				store := newFakeStore()
				logs, failures := newFailStop(store, time.Hour)
				require.NoError(t, logs.StoreLogs(testLogs(1, 9)))
				logs.latest.clear()
				fail(store)
				var err error
				switch what {
				case "append":
					err = logs.StoreLog(testLogs(10, 10)[0])
				case "delete":
					err = logs.DeleteRange(1, 3)
				case "read":
					err = logs.GetLog(1, new(raft.Log))
				}
				if !errors.Is(err, failure.ErrStorage) || len(failures) != 1 {
					t.Fatalf("got %v, %v; want ErrStorage and one failure", err, len(failures))
				}
				store.err, store.panics = nil, false // the kernel reports success again
				if err := logs.StoreLog(testLogs(10, 10)[0]); !errors.Is(err, failure.ErrStorage) {
					t.Fatal("went on:", err)
				}
				if _, err := logs.FirstIndex(); !errors.Is(err, failure.ErrStorage) {
					t.Fatal("went on:", err)
				}
				if _, err := logs.LastIndex(); !errors.Is(err, failure.ErrStorage) {
					t.Fatal("went on:", err)
				}
				if err := logs.DeleteRange(1, 2); !errors.Is(err, failure.ErrStorage) {
					t.Fatal("went on:", err)
				}
				if len(failures) != 1 {
					t.Fatal("told more than once:", len(failures))
				}
			})
		}
	}
}

// A hung write is detected while it hangs. A merely slow write succeeds, even on a leader.
func TestStorageStopsWhileAWriteHangs(t *testing.T) {
	for _, role := range []func() (runs, leads bool){leading, following} {
		synctest.Test(t, func(t *testing.T) {
			store := newFakeStore()
			store.hang = make(chan struct{})
			logs, failures := newFailStop(store, 3*time.Second)
			logs.role = role
			done := make(chan error, 1)
			go func() { done <- logs.StoreLogs(testLogs(1, 1)) }()
			time.Sleep(9*time.Second - time.Nanosecond)
			synctest.Wait()
			if len(failures) != 0 {
				t.Fatal(len(failures), "failures")
			}
			time.Sleep(time.Nanosecond)
			synctest.Wait()
			if len(failures) != 1 || !errors.Is(<-failures, failure.ErrStorage) || !logs.writeHangs() {
				t.Fatal(len(failures), "failures")
			}
			close(store.hang)
			if err := <-done; !errors.Is(err, failure.ErrStorage) {
				t.Fatal("acknowledged after it was given up:", err)
			}
			if logs.writeHangs() {
				t.Fatal("hangs still")
			}
		})
	}
}

// A write that takes much longer than recent ones is a stall, so another node should lead. On a
// consistently slow disk it is not.
func TestStalled(t *testing.T) {
	const timeout = 3 * time.Second
	synctest.Test(t, func(t *testing.T) {
		logs, failures := newFailStop(newFakeStore(), timeout)
		write := func(took time.Duration) (stalled bool) {
			err := logs.writeLog("append", func() error {
				time.Sleep(took)
				synctest.Wait()
				stalled = logs.stalled()
				return nil
			})
			if err != nil || logs.stalled() {
				t.Errorf("after %v: %v, stalled %v", took, err, logs.stalled())
			}
			return stalled
		}
		for i, c := range []struct {
			took    time.Duration
			stalled bool
		}{
			{time.Millisecond, false}, {timeout - 1, false}, {time.Millisecond, false}, {time.Millisecond, false},
			{timeout, true},
			{timeout, false}, {2 * timeout, true}, {2 * timeout, false}, {time.Millisecond, false}, {2 * timeout, false},
		} {
			if got := write(c.took); got != c.stalled {
				t.Errorf("write %d, after %v: stalled %v", i, c.took, got)
			}
		}
		if len(failures) > 0 {
			t.Errorf("got %v; want no failure", <-failures)
		}
	})
}

// A slow disk takes seconds per fsync, and a rotation needs several. That is not a hang as long as
// each one completes.
func TestSlowWriteMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, failures := newFailStop(newFakeStore(), 3*time.Second)
		logs.role = leading
		steps := func(n int, progress func()) error {
			return logs.writeLog("append", func() error {
				for range n {
					progress()
					time.Sleep(6 * time.Second)
				}
				return nil
			})
		}
		if err := steps(5, logs.progress); err != nil || len(failures) != 0 {
			t.Errorf("with progress: %v", err)
		}
		if err := steps(5, func() {}); !errors.Is(err, failure.ErrStorage) || len(failures) != 1 {
			t.Errorf("without: %v", err)
		}
	})
}

// An append that makes progress is not a hang, even if Raft's snapshot goroutine compacts the log
// in the meantime. Nor is deleting a suffix, which can also start a new segment.
func TestCompactionDuringASlowWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore()
		logs, failures := newFailStop(store, 3*time.Second)
		require.NoError(t, logs.StoreLogs(testLogs(1, 9)))
		logs.role = leading
		slowly := func() {
			for range 5 {
				logs.progress()
				time.Sleep(2 * time.Second)
			}
		}
		err := logs.writeLog("append", func() error {
			err := logs.DeleteRange(1, 3)
			slowly()
			return err
		})
		if err != nil || len(failures) != 0 {
			t.Errorf("append: %v", err)
		}
		store.steps = slowly
		if err := logs.DeleteRange(7, 9); err != nil || len(failures) != 0 {
			t.Errorf("delete the last entries: %v", err)
		}
	})
}

// Close does not wait for a hung write.
func TestStorageClosesWhileAWriteHangs(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	entered, leave := make(chan struct{}), make(chan struct{})
	done := make(chan error, 1)
	go func() {
		done <- s.failStop.write("test", func() error { close(entered); <-leave; return nil })
	}()
	<-entered
	_ = s.failStop.fail(errors.New("hangs"))
	require.ErrorIs(t, s.Close(), failure.ErrStorage)
	close(leave)
	<-done
	require.NoError(t, s.Close())
}

type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any                  { return nil }
func (noopFSM) Snapshot() (raft.FSMSnapshot, error)  { return nil, errors.New("no snapshot") }
func (noopFSM) Restore(snapshot io.ReadCloser) error { return snapshot.Close() }

// testTransport is a transport without connections, so messages have no order to lose.
type testTransport struct{ *raft.InmemTransport }

func (testTransport) Ordered() {}

// raft panics when it cannot write its term. The program that embeds the node must survive that,
// and raft must still be able to shut down.
func TestRaftSurvivesAFailingStore(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	store := newFakeStore()
	s.failStop.log, s.failStop.votes = store, store
	o := testRaft()
	o.HeartbeatTimeout = 20 * time.Millisecond
	_, own := raft.NewInmemTransport("n1")
	trans := testTransport{own}
	if err := raft.BootstrapCluster(o.config(), s.failStop, s.failStop, s.snaps, trans,
		raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: trans.LocalAddr()}}}); err != nil {
		t.Fatal(err)
	}

	store.err = io.ErrShortWrite
	if _, err := s.StartRaft(o, noopFSM{}, trans); err == nil {
		t.Fatal("started on a store that fails")
	}
	<-s.failed
	s.failStop.failed, store.err = nil, nil

	s.failStop.votes = failingStable{store, s.role}
	r, err := s.StartRaft(o, noopFSM{}, trans)
	require.NoError(t, err)
	if err := <-s.failed; !errors.Is(err, failure.ErrStorage) { // when the first election has written its term
		t.Fatalf("got %v; want ErrStorage", err)
	}
	require.NoError(t, r.Shutdown().Error())
}

// failingStable fails at the first term that raft writes while it runs.
type failingStable struct {
	raft.StableStore
	role func() (runs, leads bool)
}

func (s failingStable) SetUint64(key []byte, value uint64) error {
	if runs, _ := s.role(); runs {
		return io.ErrShortWrite
	}
	return s.StableStore.SetUint64(key, value)
}
