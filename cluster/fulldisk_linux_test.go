package cluster

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A full disk stops the node, which says what to do. Everything acknowledged before is there once
// there is space again.
func TestFullDisk(t *testing.T) { bubble.Test(t, testFullDisk) }

func testFullDisk(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	c := w.leader()
	p := w.open(c, 60*1e9)
	held := w.do(c, p.acquire("n", 0))
	fillDisk(t, filepath.Join(w.dir, c.id))
	w.submit(c, p.acquire("m", 0))
	<-c.Done()
	if err := c.Err(); !errors.Is(err, failure.ErrStorage) || !errors.Is(err, syscall.ENOSPC) ||
		!strings.Contains(err.Error(), "free some space") {
		t.Errorf("got %v; want ErrStorage and ENOSPC, with advice", err)
	}
	w.kill(c)
	w.restart(c)
	w.ready(c)
	if again := w.do(c, p.acquire("n", 0)); again.Status != api.StatusBusy {
		t.Errorf("%+v after token %d", again, held.Token)
	}
}

// If a node cannot be opened, the error says why and what to do, and nothing is changed.
func TestOpenSaysWhatToDo(t *testing.T) {
	dir := t.TempDir()
	open := func(id, dir, listen string) error {
		n, err := Open(Config{ID: id, DataDir: dir, Listen: listen, BootstrapExpect: 1, BootstrapWait: time.Millisecond})
		if err == nil {
			err = n.Abort()
		}
		return err
	}
	require.NoError(t, open("a", dir, "127.0.0.1:0"))
	before, err := os.ReadFile(filepath.Join(dir, datadir.IdentityFile))
	require.NoError(t, err)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	n, err := Open(Config{
		ID: "b", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1,
		BootstrapWait: time.Millisecond,
	})
	require.NoError(t, err)
	defer n.Abort()
	for _, c := range []struct{ id, dir, listen, says string }{
		{"a", dir, taken.Addr().String(), "listen on another port"},
		{"b", dir, "127.0.0.1:0", `belongs to node "a"`},
		{"a", filepath.Join(file, "below"), "127.0.0.1:0", "not a directory"},
		{"b", n.cfg.DataDir, "127.0.0.1:0", "give this node its own directory"},
	} {
		if err := open(c.id, c.dir, c.listen); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: got %v; want an error with %q", c, err, c.says)
		}
	}
	after, err := os.ReadFile(filepath.Join(dir, datadir.IdentityFile))
	if err != nil || string(after) != string(before) {
		t.Errorf("the identity changed from %s to %s", before, after)
	}
	assert.NoError(t, open("a", dir, "127.0.0.1:0"), "as before")
}

// fillDisk makes further writes to the log of a node in this process fail for lack of space.
func fillDisk(t *testing.T, dataDir string) {
	t.Helper()
	full, err := os.OpenFile("/dev/full", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err) // every Linux has it
	}
	defer full.Close()
	open, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	for _, entry := range open {
		number, _ := strconv.Atoi(entry.Name())
		if to, _ := os.Readlink(filepath.Join("/proc/self/fd", entry.Name())); strings.HasPrefix(to,
			filepath.Join(dataDir, "log")+"/") {
			require.NoError(t, unix.Dup3(int(full.Fd()), number, unix.O_CLOEXEC))
		}
	}
}

// A leader that cannot write its log stops, and another node takes over.
func TestFailedDiskStopsTheNode(t *testing.T) { bubble.Test(t, testFailedDiskStopsTheNode) }

func testFailedDiskStopsTheNode(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	p := w.open(w.leader(), time.Minute)
	leader := w.leader()
	fillDisk(t, filepath.Join(w.dir, leader.id))
	unknown := w.submit(leader, p.acquire("n", 0))
	w.wantStopped(leader, failure.ErrStorage)
	if got := unknown.response(); !errors.Is(got.err, lockapi.ErrUnknown) {
		t.Errorf("answered %+v; the entry may be on the disk", got)
	}
	w.until("another leader", func() bool {
		for _, c := range w.all() {
			if c != leader && c.leadership.Current().Proposer != nil {
				return w.do(c, p.acquire("m", 0)).Status == api.StatusOK
			}
		}
		return false
	})
}
