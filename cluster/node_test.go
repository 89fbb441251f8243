package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// A read at any node shows everything that was acknowledged before the read began.
func TestInspectIsLinearizable(t *testing.T) { bubble.Test(t, testInspectIsLinearizable) }

func testInspectIsLinearizable(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	ctx := w.ctx()
	p := w.open(w.leader(), time.Minute)
	for i := range 5 {
		name := fmt.Sprintf("n/%d", i)
		got := w.do(w.leader(), p.acquire(name, 0))
		v, err := w.follower().Inspect(ctx, backend.Query{Name: name})
		if err != nil || v.Index < got.Index || len(v.Locks) != 1 || len(v.Locks[0].Holders) != 1 ||
			v.Locks[0].Holders[0].Token != got.Token {
			t.Fatalf("%+v, %v; granted %+v", v, err, got)
		}
	}
	page, err := w.follower().Inspect(ctx, backend.Query{Prefix: "n/", After: "n/0", Limit: 3})
	if err != nil || len(page.Locks) != 3 || !page.More || page.Locks[0].Name != "n/1" {
		t.Errorf("got %+v, %v; want three locks from n/1, and another page", page, err)
	}
	stale, err := w.leader().Inspect(ctx, backend.Query{Stale: true})
	if err != nil || len(stale.Locks) != 5 {
		t.Errorf("got %+v, %v; want five locks", stale, err)
	}
	for _, q := range []backend.Query{{Limit: -1}, {Limit: 1001}, {Name: "a\x00"}, {Prefix: "\xff"}} {
		if _, err := w.leader().Inspect(ctx, q); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%+v: got %v; want ErrInvalid", q, err)
		}
	}
}

// inFlight reports whether a batch has been sent and has not completed.
func (r *reads) inFlight() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case <-r.last:
		return false
	default:
		return r.last != nil && r.next == nil
	}
}

// Reads that begin while a read is in flight share the next one.
func TestReadsShareRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r reads
		sent, answers := 0, make(chan error)
		read := func() (*fsm.View, error) { sent++; return nil, <-answers }
		first := r.join(read)
		synctest.Wait()
		second, third := r.join(read), r.join(read)
		synctest.Wait()
		if sent != 1 || first == second || second != third {
			t.Fatalf("%d sent; who asks later must not share what was sent before", sent)
		}
		answers <- nil
		synctest.Wait()
		if _, err := first.wait(t.Context()); err != nil || sent != 2 {
			t.Fatalf("%v; %d sent", err, sent)
		}
		answers <- nil
		synctest.Wait()
		if _, err := second.wait(t.Context()); err != nil || r.next != nil || sent != 2 {
			t.Error("not idle")
		}
	})
}

func TestStatus(t *testing.T) { bubble.Test(t, testStatus) }

func testStatus(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	for _, c := range w.all() {
		w.until("all nodes to be alive at "+c.id, func() bool {
			s, err := c.Status(context.Background())
			if err != nil || s.Node != c.id || len(s.Nodes) != 3 || s.ClusterID == "" || s.Level != api.LevelLatest {
				return false
			}
			for _, n := range s.Nodes {
				if !n.Alive || !n.Voter || n.Address == "" {
					return false
				}
			}
			return s.Leader == w.leader().id
		})
	}
	dead := w.follower()
	w.kill(dead)
	for _, c := range w.all() {
		w.until("the dead to be dead at "+c.id, func() bool {
			s, _ := c.Status(context.Background())
			for _, n := range s.Nodes {
				if n.Alive == (n.ID == dead.id) {
					return false
				}
			}
			return true
		})
	}
	if got := w.leader().Capabilities(); got.Survives != capability.SurvivesMinority || got.Backend == "" {
		t.Errorf("got %+v; want a named backend that survives a minority", got)
	}
}

func TestTransferMovesTheLeadership(t *testing.T) { bubble.Test(t, testTransferMovesTheLeadership) }

func testTransferMovesTheLeadership(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	p := w.open(w.leader(), time.Minute)
	var old *testNode
	var changes <-chan struct{}
	w.until("a leader that knows it", func() bool {
		old = w.leader()
		changes = old.internal().LeaderChanges()
		id, _ := old.Leader()
		return id == old.id // so only changes after its election count
	})
	ctx := w.ctx()
	w.until("the old leader to know the new", func() bool {
		if err := old.Transfer(ctx); err != nil { // it may also be elected again
			return false
		}
		id, address := old.Leader()
		return id != "" && address != "" && id != old.id
	})
	<-changes
	w.want(old, p.acquire("n", 0), api.StatusOK)
	// it may have been elected again
	w.until("a transfer from who does not lead", func() bool { return old.Transfer(ctx) == nil })
}

func TestTransferToANamedNode(t *testing.T) { bubble.Test(t, testTransferToANamedNode) }

func testTransferToANamedNode(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	for _, to := range w.all() {
		w.until("node "+to.id+" to lead", func() bool { // another node can win
			_, _ = w.change(to, admin.MemberChange{Action: admin.TransferLeadership, ID: to.id})
			return w.leader() == to
		})
	}
}

func TestReadyNeedsALeader(t *testing.T) { bubble.Test(t, testReadyNeedsALeader) }

func testReadyNeedsALeader(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	alone := w.follower()
	for _, c := range w.all() {
		if c != alone {
			w.kill(c)
		}
	}
	w.until("the leader to be missed", func() bool { return errors.Is(alone.Health(), leader.ErrNoLeader) })
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	if err := alone.WaitHealthy(ctx); !errors.Is(err, leader.ErrNoLeader) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v; want ErrNoLeader and the context's error", err)
	}
}

// hasNoRoute reports whether a node knows no leader and has stopped sending commands to the last
// one.
func (c *testNode) hasNoRoute() bool {
	id, _ := c.Leader()
	return id == "" && c.pending.Route() == nil
}

func TestCloseFailsWaitingCallers(t *testing.T) { bubble.Test(t, testCloseFailsWaitingCallers) }

func testCloseFailsWaitingCallers(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	alone := w.follower()
	p := w.open(w.leader(), time.Minute)
	events := p.attach(alone, context.Background(), 1)
	for _, c := range w.all() {
		if c != alone {
			w.kill(c)
		}
	}
	w.until("the leader to be missed", alone.hasNoRoute)
	a := w.submit(alone, p.acquire("n", 0))
	w.kill(alone)
	if got := a.response(); !errors.Is(got.err, lockapi.ErrClosed) || errors.Is(got.err, lockapi.ErrUnknown) {
		t.Errorf("%+v; the command was never sent", got)
	}
	w.closed(events)
	if len(a.responses()) != 1 {
		t.Error("answered twice")
	}
}

// A restarted node restores its state from its snapshot and its log.
func TestRestartFromSnapshot(t *testing.T) { bubble.Test(t, testRestartFromSnapshot) }

func testRestartFromSnapshot(t *testing.T) {
	w := newTestCluster(t, 1, func(c *Config) { c.SnapshotBytes = 4 << 10; c.TrailingLogs = 1 })
	c := w.leader()
	p := w.open(c, time.Minute)
	var last api.Result
	w.until("a snapshot", func() bool {
		last = w.do(c, p.acquire(fmt.Sprintf("n/%d", p.seq), 0))
		return c.Metrics().SnapshotsTaken > 0
	})
	held := int(p.seq)
	w.kill(c)
	w.restart(c)
	w.ready(c)
	v, err := c.Inspect(w.ctx(), backend.Query{Prefix: "n/", Limit: 1000})
	if err != nil || len(v.Locks) != min(held, 1000) {
		t.Errorf("%d locks, %v; want %d", len(v.Locks), err, held)
	}
	if next := w.do(c, p.acquire("more", 0)); next.Token <= last.Token {
		t.Errorf("token %d after %d", next.Token, last.Token)
	}
}

// A malformed command is not sent.
func TestMalformedCommandIsNotSent(t *testing.T) { bubble.Test(t, testMalformedCommandIsNotSent) }

func testMalformedCommandIsNotSent(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	c := w.leader()
	before := c.machine.Facts().Applied
	r := w.do(c, api.Command{Op: api.OpExtend, Session: 1, Seq: 1})
	if r.Status != api.StatusInvalid || r.Limit != api.LimitMaxHold || r.Index != 0 {
		t.Errorf("got %+v; want StatusInvalid for the max hold, without an entry", r)
	}
	if got := w.submit(c, api.Command{}).response(); got.err != nil || got.result.Status != api.StatusLevel {
		t.Errorf("got %+v; want StatusLevel", got)
	}
	if now := c.machine.Facts().Applied; now != before {
		t.Errorf("%d entries for nothing", now-before)
	}
	forged := api.Command{Op: api.OpLevel, Nonce: backend.NewNonce(), Level: api.LevelLatest}
	if got := w.submit(c, forged).response(); !errors.Is(got.err, lockapi.ErrInvalid) {
		t.Errorf("got %+v; want ErrInvalid", got)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	_, err := c.Do(ctx, forged)
	assert.ErrorIs(t, err, lockapi.ErrInvalid)
	cancel()
	if _, err := c.Do(ctx, *clustertest.Release(1, 1)); !errors.Is(err, lockapi.ErrUnavailable) ||
		!errors.Is(err, context.Canceled) {
		t.Errorf("got %v; want ErrUnavailable and the context's error", err)
	}
}

func TestOpenReportsMistakes(t *testing.T) {
	if _, err := Open(Config{}); err == nil {
		t.Error("opened without an id")
	}
	dir := t.TempDir()
	if _, err := Open(Config{ID: "a", DataDir: dir, Listen: "192.0.2.1:1", ClusterKey: make([]byte, 16)}); err == nil {
		t.Error("opened on an address that is not here")
	}
	n, err := Open(Config{
		ID: "a", DataDir: dir, Listen: porttest.Address(t), BootstrapExpect: 1,
		BootstrapWait: time.Millisecond,
	})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	assert.NoError(t, n.WaitHealthy(ctx))
	if _, err := Open(Config{
		ID: "a", DataDir: dir, Listen: porttest.Address(t), BootstrapExpect: 1,
		BootstrapWait: time.Millisecond,
	}); err == nil {
		t.Error("two nodes in one directory")
	}
	assert.NoError(t, n.Abort())
	assert.NoError(t, n.Abort())
	assert.NoError(t, n.Err(), "closed in order")
	assert.ErrorIs(t, n.WaitHealthy(ctx), lockapi.ErrClosed)
	_, err = n.internal().Do(ctx, *clustertest.Release(1, 1))
	assert.ErrorIs(t, err, lockapi.ErrClosed)
}

// If a first start fails because the port is taken, no data directory is created, and
// another node may use the path.
func TestFailedStartCreatesNothing(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	dir := filepath.Join(t.TempDir(), "data")
	if n, err := Open(Config{
		ID: "a", DataDir: dir, Listen: taken.Addr().String(), BootstrapExpect: 1,
		BootstrapWait: time.Millisecond,
	}); err == nil {
		_ = n.Abort()
		t.Fatal("started")
	}
	if list, err := os.ReadDir(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("left behind: %v, %v", list, err)
	}
	n, err := Open(Config{
		ID: "b", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1,
		BootstrapWait: time.Millisecond,
	})
	require.NoError(t, err)
	_ = n.Abort()
}

// A start that is refused leaves no files open and creates none.
func TestOpenRefusesPartOfADirectory(t *testing.T) {
	cfg := testConfig()
	cfg.DataDir, cfg.Listen = t.TempDir(), porttest.Address(t)
	require.NoError(t, os.WriteFile(filepath.Join(cfg.DataDir, "raft.db"), nil, 0o600))
	for range 2 {
		_, err := Open(cfg)
		clustertest.WantError(t, err, "part of it was lost")
		if errors.Is(err, os.ErrClosed) {
			t.Error("unlocked twice:", err)
		}
	}
}

// A node whose path leads to another directory reports that, grants locks until a snapshot is due,
// and then stops.
func TestNodeIsBoundToItsDirectory(t *testing.T) { bubble.Test(t, testNodeIsBoundToItsDirectory) }

func testNodeIsBoundToItsDirectory(t *testing.T) {
	const text = "is not the one that the node opened"
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	requireUntouched := clustertest.ReplaceDir(t, a.cfg.DataDir, t.TempDir())
	require.ErrorContains(t, a.internal().CheckDataDir(), text)
	require.Contains(t, a.testedHealth(true).Unreliable, text)
	time.Sleep(2 * diskInterval) // it would renew its reserve
	w.grant("x")
	require.Error(t, a.raft.Snapshot().Error())
	w.wantStoppedBecause(a, text)
	require.NoError(t, a.Abort())
	requireUntouched()
}

// A stuckLog is a log handler that blocks between stuck and free.
type stuckLog struct {
	slog.Handler
	stuck atomic.Bool
	free  chan struct{}
}

func (s *stuckLog) Handle(context.Context, slog.Record) error {
	if s.stuck.Load() {
		<-s.free
	}
	return nil
}

// Nodes whose log output is blocked still elect leaders and serve, and count the dropped lines.
func TestStuckLog(t *testing.T) { bubble.Test(t, testStuckLog) }

func testStuckLog(t *testing.T) {
	log := &stuckLog{Handler: slog.NewTextHandler(nil, nil), free: make(chan struct{})}
	w := newTestCluster(t, 3, func(cfg *Config) { cfg.Logger = slog.New(log) })
	t.Cleanup(func() { close(log.free) }) // before the nodes are closed
	old := w.leader()
	log.stuck.Store(true)
	p := w.open(old, time.Minute)
	w.until("a transfer", func() bool { return old.Transfer(w.ctx()) == nil && old.leadership.Current().Proposer == nil })
	w.want(w.leader(), p.acquire("x", 0), api.StatusOK)
	w.until("a full log", func() bool {
		old.cfg.Logger.Info("x")
		return old.Metrics().LogDropped > 0
	})
}
