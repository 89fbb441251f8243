//go:build unix

package storage

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
)

// setLimit sets a resource limit of this process until lift is called or the test ends.
func setLimit(t *testing.T, which int, to uint64) (lift func()) {
	t.Helper()
	var before unix.Rlimit
	require.NoError(t, unix.Getrlimit(which, &before))
	low := before
	low.Cur = to
	require.NoError(t, unix.Setrlimit(which, &low))
	lift = func() {
		assert.NoError(t, unix.Setrlimit(which, &before))
	}
	t.Cleanup(lift)
	return lift
}

// aloneEnv is set in a process that runs only one test.
const aloneEnv = "TEST_ALONE"

// inOwnProcess runs a test in its own process, because its limits would affect other tests and go
// test itself. It returns true in that process.
func inOwnProcess(t *testing.T) bool {
	t.Helper()
	if os.Getenv(aloneEnv) == t.Name() {
		return true
	}
	again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	again.Env = append(os.Environ(), aloneEnv+"="+t.Name())
	if out, err := again.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("got %v\n%s\nwant the test to pass in its own process", err, out)
	}
	return false
}

// A snapshot that fails because the disk is full leaves nothing that occupies space.
func TestFailedSnapshotLeavesNothing(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	dir := t.TempDir()
	snaps, err := openSnapshots(dir, datadir.Record{}, slog.New(slog.DiscardHandler), &failStop{role: idle},
		&space{dir: dir}, new(atomic.Uint64))
	require.NoError(t, err)
	_, trans := raft.NewInmemTransport("")
	for name, fail := range map[string]func(raft.SnapshotSink) error{
		"a write":      func(s raft.SnapshotSink) error { _, err := s.Write(make([]byte, 1<<20)); return err },
		"the last one": func(s raft.SnapshotSink) error { _, _ = s.Write(make([]byte, 3000)); return s.Close() },
	} {
		sink, err := snaps.Create(1, 5, 1, raft.Configuration{}, 1, trans)
		require.NoError(t, err)
		lift := setLimit(t, unix.RLIMIT_FSIZE, 2000)
		failed := fail(sink)
		lift()
		if failed == nil {
			t.Fatal("the disk takes it")
		}
		_ = sink.Cancel()
		wantNoSnapshots(t, dir, name)
	}
	lift := setLimit(t, unix.RLIMIT_FSIZE, 0)
	_, err = snaps.Create(1, 5, 1, raft.Configuration{}, 1, trans)
	lift()
	if err == nil {
		t.Fatal("a full disk takes the first bytes")
	}
	wantNoSnapshots(t, dir, "the first bytes")
}

func wantNoSnapshots(t *testing.T, dir, after string) {
	t.Helper()
	left, err := os.ReadDir(filepath.Join(dir, datadir.SnapshotDir))
	require.NoError(t, err)
	for _, entry := range left {
		t.Errorf("after %s that failed, %s is left", after, entry.Name())
	}
	// A removed file that is still open occupies space too.
	open, _ := os.ReadDir("/proc/self/fd")
	for _, fd := range open {
		path := filepath.Join("/proc/self/fd", fd.Name())
		if to, _ := os.Readlink(path); strings.Contains(to, dir) {
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
				t.Errorf("%s is open, and takes %d bytes", to, info.Size())
			}
		}
	}
}

// A node can take a snapshot while it receives a newer one from the leader. Raft must not treat the
// older one as its latest: a leader whose log begins after a snapshot that it does not know cannot
// catch up any follower.
func TestSnapshotAfterANewerOneFails(t *testing.T) {
	s := mustStorage(t, t.TempDir())
	_, trans := raft.NewInmemTransport("")
	create := func(index uint64) raft.SnapshotSink {
		sink, err := s.snaps.Create(1, index, 1, raft.Configuration{}, 1, trans)
		require.NoError(t, err)
		return sink
	}
	taken, installed := create(5), create(9)
	require.NoError(t, installed.Close())
	if err := taken.Close(); err == nil || s.SnapshotIndex() != 9 {
		t.Errorf("%v; the latest snapshot is at index %d", err, s.SnapshotIndex())
	}
}
