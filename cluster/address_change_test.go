package cluster

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// move restarts a node at another address after it was killed.
func (w *testCluster) move(c *testNode, address string, confirmed bool) {
	w.t.Helper()
	before := w.tune
	w.tune = func(cfg *Config) { cfg.Moved = confirmed }
	defer func() { w.tune = before }()
	c.address = address
	w.listen(c.id)
	w.start(c.id)
}

// waitForAddresses waits until all nodes know each other's current addresses.
func (w *testCluster) waitForAddresses() {
	w.t.Helper()
	w.until("all addresses to be committed", func() bool {
		for _, c := range w.all() {
			for _, other := range w.all() {
				if at, known := c.members.Member(other.id); !known || at.Address != other.address {
					return false
				}
			}
		}
		return true
	})
}

func (w *testCluster) grants(c *testNode) {
	w.t.Helper()
	p := w.open(c, lockapi.DefaultTTL)
	r := w.do(c, p.acquire("after a move", 0))
	if r.Status != api.StatusOK {
		w.t.Fatalf("got %+v; want StatusOK", r)
	}
	w.do(c, p.release(r.Grant))
}

func TestMemberMoves(t *testing.T) { bubble.Test(t, testMemberMoves) }

func testMemberMoves(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	for _, c := range []*testNode{follower, leader} {
		w.kill(c)
		w.move(c, "", true)
		w.ready(c)
		w.waitForAddresses()
		if at, _ := c.members.Member(c.id); at.Move != 1 {
			t.Errorf("%s has moved %d times", c.id, at.Move)
		}
		w.kill(c)
		w.restart(c) // the move is committed, so no confirmation is needed
		w.ready(c)
	}
	status, err := w.leader().Status(t.Context())
	require.NoError(t, err)
	for _, n := range status.Nodes {
		if n.Address != w.nodes[n.ID].address {
			t.Errorf("status has %s at %s, it is at %s", n.ID, n.Address, w.nodes[n.ID].address)
		}
	}
}

// Each node moves to the former address of another. In between, two members have the same address,
// and there is no leader.
func TestAllMembersMove(t *testing.T) { bubble.Test(t, testAllMembersMove) }

func testAllMembersMove(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	at := map[string]string{}
	for _, c := range w.all() {
		at[c.id] = c.address
		w.kill(c)
	}
	for id, before := range map[string]string{"a": "b", "b": "c", "c": "a"} {
		w.nodes[id].address = at[before]
		w.listen(id)
	}
	w.tune = func(cfg *Config) { cfg.Moved = true }
	for id := range w.nodes {
		w.start(id)
	}
	w.tune = nil
	w.waitForAddresses()
	for _, c := range w.all() {
		w.ready(c)
		w.grants(c)
	}
	for _, c := range w.all() {
		w.kill(c)
	}
	for id := range w.nodes {
		w.listen(id)
	}
	for id := range w.nodes {
		w.start(id)
	}
	w.grants(w.leader())
}

// A node at another address may run on a copy. Without confirmation it is refused by a leader, and
// also by nodes that have moved without confirmation themselves.
func TestMoveWithoutConfirmation(t *testing.T) { bubble.Test(t, testMoveWithoutConfirmation) }

func testMoveWithoutConfirmation(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	c := w.follower()
	w.kill(c)
	w.move(c, "", false)
	w.wantStoppedBecause(c, "--moved")
	all := w.all()
	for _, c := range all {
		w.kill(c)
	}
	for id, c := range w.nodes {
		c.address = ""
		w.listen(id)
	}
	for id := range w.nodes {
		w.start(id)
	}
	// No node is left to refuse the last one, which reports what it is waiting for.
	for id, c := range w.nodes {
		w.until(id+" to say why", func() bool { return strings.Contains(c.Health().Error(), "--moved") })
	}
}

// wantStoppedBecause waits until a node has failed for the given reason.
func (w *testCluster) wantStoppedBecause(c *testNode, why string) {
	w.t.Helper()
	w.until(c.id+" to stop", func() bool { return c.Err() != nil })
	if !strings.Contains(c.Err().Error(), why) {
		w.t.Errorf("%s stopped: %v, want %q", c.id, c.Err(), why)
	}
}

// copyOf copies a node's directory, and returns the copy.
func (w *testCluster) copyOf(c *testNode) string {
	w.t.Helper()
	if c.Node != nil {
		w.until("the founder's last write", func() bool { return len(c.identity.Record().InitialMembers) == 0 })
	}
	dir := filepath.Join(w.t.TempDir(), c.id)
	clustertest.CopyDir(w.t, filepath.Join(w.dir, c.id), dir)
	if err := os.Remove(filepath.Join(dir, datadir.LockFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		w.t.Fatalf("got %v; want the lock file to be removed", err)
	}
	return dir
}

// A copy of a cluster's only node does not start while that node runs, since no other node would
// refuse it.
func TestCopyOfAClusterOfOne(t *testing.T) { bubble.Test(t, testCopyOfAClusterOfOne) }

func testCopyOfAClusterOfOne(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	w.grants(a)
	for _, confirmed := range []bool{false, true} {
		n, err := Open(Config{
			ID: "a", DataDir: w.copyOf(a), Listen: w.host.Address(), ClusterKey: w.key, BootstrapExpect: 1,
			BootstrapWait: time.Millisecond,
			Moved:         confirmed, Wiring: w.wiring,
		})
		if err == nil {
			_ = n.Abort()
		}
		clustertest.WantError(t, err, "still runs at "+a.address)
	}
	w.kill(a)
	w.move(a, "", false)
	w.grants(a)
}

// startCopy starts a copy of a node's directory at another address, while the node runs.
func (w *testCluster) startCopy(c *testNode, confirmed bool) *testNode {
	w.t.Helper()
	dir := w.copyOf(c)
	twin := &testNode{id: c.id}
	original := w.nodes[c.id]
	before := w.tune
	w.tune = func(cfg *Config) { cfg.Moved, cfg.DataDir = confirmed, dir }
	w.nodes[c.id] = twin
	w.listen(c.id)
	w.start(c.id)
	w.tune = before
	w.nodes[c.id] = original
	w.t.Cleanup(func() { w.kill(twin) })
	return twin
}

// The confirmation is false: the original process still runs, and is found at its address.
func TestMoveWithFalseConfirmation(t *testing.T) { bubble.Test(t, testMoveWithFalseConfirmation) }

func testMoveWithFalseConfirmation(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	c := w.follower()
	w.wantStoppedBecause(w.startCopy(c, false), "--moved")
	w.wantStoppedBecause(w.startCopy(c, true), "Stop one of them")
	w.ready(c)
	w.grants(c)
}

// The original process cannot be reached when the move is confirmed. It stops as soon as it talks
// to any other node.
func TestProcessAtTheOldAddressStops(t *testing.T) {
	bubble.Test(t, testProcessAtTheOldAddressStops)
}

func testProcessAtTheOldAddressStops(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	c := w.follower()
	c.port.Close()
	c.listener.breakAll()
	twin := w.startCopy(c, true)
	w.ready(twin)
	w.wantStoppedBecause(c, "--moved")
	w.grants(twin)
}

// A member that was down while another moved knows only the old address. It must not stop the
// member at the new address. A process that still runs at the old address, or on an older copy,
// must not benefit from that.
func TestMoveIsKnownLater(t *testing.T) { bubble.Test(t, testMoveIsKnownLater) }

func testMoveIsKnownLater(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	w.kill(c)
	w.kill(b)
	w.move(b, "", true)
	w.until("b's address to be committed", func() bool {
		// a shows the change once it is proposed; it is committed once b has it too.
		at, _ := b.members.Member("b")
		return at.Address == b.address && a.Health() == nil && b.Health() == nil
	})
	w.kill(a)
	w.kill(b)
	w.restart(c)
	w.restart(b)
	w.grants(w.leader())
	w.waitForAddressesAmong(b, c)
}

func (w *testCluster) waitForAddressesAmong(some ...*testNode) {
	w.t.Helper()
	w.until("addresses to be committed", func() bool {
		for _, c := range some {
			for _, other := range some {
				if at, known := c.members.Member(other.id); !known || at.Address != other.address {
					return false
				}
			}
		}
		return true
	})
}

// While c was down, b moved with a valid confirmation. Then a copy of b's data directory is started
// at b's old address without one. c still has b at that address, and must not elect it: the copy
// would repeat the grants made since it was taken, with the same tokens.
func TestCopyAtTheOldAddress(t *testing.T) { bubble.Test(t, testCopyAtTheOldAddress) }

func testCopyAtTheOldAddress(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	w.kill(c)
	w.leader()
	old := b.address
	w.kill(b)
	w.move(b, "", true)
	w.ready(b)
	w.waitForAddressesAmong(a, b)
	w.kill(b)
	dir := w.copyOf(b)
	w.kill(a)

	var heard kit.LogBuffer
	w.tune = func(cfg *Config) { cfg.Join, cfg.Logger = nil, slog.New(slog.NewTextHandler(&heard, nil)) }
	w.restart(c)
	twin := &testNode{id: "b", address: old}
	w.nodes["b"] = twin
	t.Cleanup(func() { w.kill(twin); w.nodes["b"] = b })
	w.tune = func(cfg *Config) { cfg.Join, cfg.DataDir = nil, dir }
	w.listen("b")
	w.start("b")
	w.until("c refuses the copy", func() bool {
		if twin.Health() == nil {
			t.Fatal("c accepted the unconfirmed copy")
		}
		return strings.Contains(heard.String(), "the member's own log shows that it has since moved away")
	})
}

// The bootstrap node has yet to add its last voter when another member moves. When the bootstrap
// node returns, it must not restore that member's old address.
func TestBootstrapNodeKeepsNewAddresses(t *testing.T) {
	bubble.Test(t, testBootstrapNodeKeepsNewAddresses)
}

func testBootstrapNodeKeepsNewAddresses(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	founder, b := w.nodes["a"], w.nodes["b"]
	var owed []datadir.InitialMember // as stored on disk until all of them are voters
	for _, c := range w.all() {
		owed = append(owed, datadir.InitialMember{Ref: c.identity.Record().Ref, Address: c.address})
	}
	w.kill(b)
	w.move(b, "", true)
	w.ready(b)
	w.waitForAddresses()
	w.kill(b)
	w.restart(b)
	w.ready(b)
	w.waitForAddresses()
	s := founder.identity.Record()
	s.InitialMembers = owed
	require.NoError(t, founder.identity.Save(s))
	for l := w.leader(); l != w.nodes["c"]; l = w.leader() { // the bootstrap node must ask another leader
		_ = l.Transfer(w.ctx())
	}
	w.kill(founder)
	w.restart(founder)
	w.until("the bootstrap node to add all initial members", func() bool {
		return len(founder.identity.Record().InitialMembers) == 0
	})
	if at, _ := w.nodes["c"].members.Member("b"); at.Address != b.address || b.Err() != nil {
		t.Errorf("b is at %s, the membership has it at %s; %v", b.address, at.Address, b.Err())
	}
}
