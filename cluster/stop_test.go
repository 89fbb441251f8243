package cluster

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/membership"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// Raft itself would choose the first voter that has all entries, even if it is dead.
func TestTransferSkipsDeadVoters(t *testing.T) { bubble.Test(t, testTransferSkipsDeadVoters) }

func testTransferSkipsDeadVoters(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	var leader *testNode
	w.until("both others to be as far as the leader", func() bool {
		leader = w.leader()
		last, applied := leader.machine.AppliedIndex(), leader.server.Applied()
		for _, c := range w.all() {
			if c != leader && applied[c.id] != last {
				return false
			}
		}
		return true
	})
	var dead *testNode
	for _, m := range leader.members.Members() {
		if c := w.nodes[m.ID]; c != leader {
			dead = c
			break
		}
	}
	w.kill(dead)
	w.until("its silence to be noticed", func() bool {
		return len(leader.members.Successors()) == 1 || leader.raft.State() != raft.Leader
	})
	require.NoError(t, leader.Transfer(w.ctx()))
	w.until("another leader", func() bool {
		id, _ := leader.Leader()
		return id != "" && id != leader.id && id != dead.id
	})
}

// withStuckDisk returns a follower that responds, but whose disk hangs until the test ends.
func (w *testCluster) withStuckDisk() (leader, slow *testNode) {
	leader, slow = w.leaderAndFollower()
	p := w.open(leader, time.Minute)
	slow.disk.Lock()
	w.t.Cleanup(slow.disk.Unlock)
	w.do(leader, p.acquire("x", 0))
	w.until("its write to wait", slow.writing.Load)
	return leader, slow
}

// A voter responds, but its disk is hung. It is not asked to take over: a second request could
// block Raft, and the leader would refuse every command.
func TestTransferToANodeThatLags(t *testing.T) { bubble.Test(t, testTransferToANodeThatLags) }

func testTransferToANodeThatLags(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, slow := w.withStuckDisk()
	if err := leader.members.Transfer(w.ctx(), slow.id); !errors.Is(err, membership.ErrNoSuccessor) &&
		leader.raft.State() == raft.Leader {
		t.Errorf("got %v; want ErrNoSuccessor", err)
	}
}

func TestTransferWithoutASuccessor(t *testing.T) { bubble.Test(t, testTransferWithoutASuccessor) }

func testTransferWithoutASuccessor(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader := w.leader()
	for _, c := range w.all() {
		if c != leader {
			w.kill(c)
		}
	}
	w.until("silence", func() bool { return len(leader.members.Successors()) == 0 })
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if err := leader.Transfer(ctx); err == nil && leader.raft.State() == raft.Leader {
		t.Error("no error without a successor")
	}
}

// A stopping node completes its pending commands, rejects new ones, and remains a member.
func TestCloseCompletesPendingCommands(t *testing.T) {
	bubble.Test(t, testCloseCompletesPendingCommands)
}

func testCloseCompletesPendingCommands(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, stops := w.leaderAndFollower()
	p := w.open(leader, time.Minute)
	for _, c := range []*testNode{leader, stops} { // either could respond
		c.stateMachine.mu.Lock()
	}
	taken := w.submit(stops, p.acquire("n", 0))
	w.until("the command to wait", func() bool { return stops.Metrics().Pending > 0 })
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // as after SIGTERM, which must not make Close abrupt
	stopped := make(chan error, 1)
	go func() { stopped <- stops.Node.Close(ctx) }()
	w.until("it to say that it stops", func() bool { return errors.Is(stops.Health(), lockapi.ErrClosed) })
	w.until("it to refuse", func() bool { // it may accept a few more first
		got := w.submit(stops, p.acquire("m", 0)).responses()
		return len(got) > 0 && errors.Is(got[0].err, lockapi.ErrClosed) && !errors.Is(got[0].err, lockapi.ErrUnknown)
	})
	select {
	case <-stops.Done():
		t.Error("ended with a command unanswered")
	default:
	}
	for _, c := range []*testNode{leader, stops} {
		c.stateMachine.mu.Unlock()
	}
	if got := taken.response(); got.err != nil || got.result.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", got)
	}
	assert.NoError(t, <-stopped)
	if got := len(leader.members.Members()); got != 3 || !leader.isVoter(stops.id) {
		t.Errorf("%d members", got)
	}
}

// Commands that cannot complete fail with ErrUnknown when the context ends, not before.
func TestCloseEndsWithItsContext(t *testing.T) { bubble.Test(t, testCloseEndsWithItsContext) }

func testCloseEndsWithItsContext(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	stops := w.follower()
	p := w.open(w.leader(), time.Minute)
	for _, c := range w.all() {
		if c != stops {
			w.kill(c)
		}
	}
	w.until("the leader to be missed", stops.hasNoRoute)
	a := w.submit(stops, p.acquire("n", 0))
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	assert.NoError(t, stops.Node.Close(ctx))
	if got := a.response().err; ctx.Err() == nil || !errors.Is(got, lockapi.ErrClosed) ||
		errors.Is(got, lockapi.ErrUnknown) {
		t.Errorf("got %+v; want ErrClosed once the context has ended, and not ErrUnknown", a.responses())
	}
}

// Without a quorum, a command never completes. A deferred Close must still return.
func TestCloseIsBounded(t *testing.T) { bubble.Test(t, testCloseIsBounded) }

func testCloseIsBounded(t *testing.T) {
	w := newTestCluster(t, 2, nil)
	leader, stops := w.leaderAndFollower()
	p := w.open(leader, time.Minute)
	w.kill(leader)
	w.until("the leader to be missed", stops.hasNoRoute)
	pending := w.submit(stops, p.acquire("n", 0))
	assert.NoError(t, stops.Node.Close(context.Background()))
	assert.ErrorIs(t, pending.response().err, lockapi.ErrClosed)
	assert.NoError(t, stops.Node.Close(context.Background()), "a second Close")
}

func TestCloseEndsReadersOfChanges(t *testing.T) { bubble.Test(t, testCloseEndsReadersOfChanges) }

func testCloseEndsReadersOfChanges(t *testing.T) {
	n := openEmpty(t, Config{})
	changes, err := n.internal().Follow(0)
	require.NoError(t, err)
	defer changes.Close()
	require.NoError(t, n.Abort())
	now, cancel := context.WithCancel(t.Context())
	cancel() // so that no read blocks
	_, err = changes.Next(now, nil)
	assert.ErrorIs(t, err, backend.ErrClosed, "locks")
	_, err = n.internal().KeyspaceEvents(now, 1<<40, nil)
	assert.ErrorIs(t, err, backend.ErrClosed, "keys")
	assert.NoError(t, n.internal().Diagnose(), "a closed node has no outage")
}

// wantStopped waits until a node has failed, and checks that it no longer responds.
func (w *testCluster) wantStopped(c *testNode, why error) {
	w.t.Helper()
	select {
	case <-c.Done():
	case <-time.After(testTimeout):
		w.t.Fatalf("node %s still answers", c.id)
	}
	if !errors.Is(c.Err(), why) {
		w.t.Errorf("node %s: %v, want %v", c.id, c.Err(), why)
	}
	if _, err := c.Do(context.Background(), *clustertest.Release(1, 1)); !errors.Is(err, lockapi.ErrClosed) ||
		errors.Is(err, lockapi.ErrUnknown) {
		w.t.Errorf("node %s, stopped: %v", c.id, err)
	}
	if _, err := c.Inspect(context.Background(), backend.Query{Name: "n", Stale: true}); err == nil {
		w.t.Errorf("node %s, stopped, reads", c.id)
	}
	if err := c.Health(); !errors.Is(err, why) {
		w.t.Errorf("node %s, stopped: ready %v", c.id, err)
	}
	if err := c.WaitHealthy(context.Background()); !errors.Is(err, why) {
		w.t.Errorf("node %s, stopped: wait ready %v", c.id, err)
	}
	if _, err := c.Attach(context.Background(), backend.Attachment{Session: 1}); err == nil {
		w.t.Errorf("node %s, stopped, attaches", c.id)
	}
}

// A follower whose state differs from the leader's stops; the other nodes continue.
func TestDivergedNodeStops(t *testing.T) { bubble.Test(t, testDivergedNodeStops) }

func testDivergedNodeStops(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	p := w.open(w.leader(), time.Minute)
	w.until("the follower to catch up", func() bool {
		return follower.Metrics().AppliedIndex >= w.leader().Metrics().AppliedIndex
	})
	alter := func(log *raft.Log) { // diverge from the other nodes
		var e fsm.Entry
		assert.NoError(t, fsm.DecodeEntry(log.Data, &e))
		log.Data = fsm.SealEntry(fsm.AppendEntryHeader(nil), e.Term, e.Now, e.Floor, e.Check, 0)
	}
	follower.stateMachine.alter.Store(&alter)
	w.do(w.leader(), p.acquire("n", 0))       // no caller at the follower waits for it
	for _, name := range []string{"o", "q"} { // one of these entries has the hash of the first one's outcome
		w.do(w.leader(), p.acquire(name, 0))
	}
	w.wantStopped(follower, failure.ErrDiverged)
	w.want(w.leader(), p.acquire("m", 0), api.StatusOK)
}

// An undecodable entry stops every node that learns that it is committed, because no node may apply
// the entries after it. (The last node never learns that, since there is no quorum left.)
func TestCorruptEntryStopsTheNode(t *testing.T) { bubble.Test(t, testCorruptEntryStopsTheNode) }

func testCorruptEntryStopsTheNode(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	p := w.open(w.leader(), time.Minute)
	var leader *testNode
	var corrupt raft.ApplyFuture
	w.until("a leader to commit it", func() bool {
		leader = w.leader()
		corrupt = leader.raft.Apply([]byte("not an entry"), 0)
		return corrupt.Error() == nil
	})
	applied := api.Index(corrupt.Index())
	unknown := w.submit(leader, p.acquire("n", 0))
	stopped := 0
	w.until("a majority to stop", func() bool {
		stopped = 0
		for _, c := range w.all() {
			select {
			case <-c.Done():
				stopped++
				w.wantStopped(c, failure.ErrCorrupt)
			default:
			}
		}
		return stopped >= 2
	})
	w.wantStopped(leader, failure.ErrCorrupt)
	if got := unknown.response(); got.err == nil {
		t.Errorf("answered %+v by a node that stopped", got)
	}
	if now := leader.machine.Facts().Applied; now > applied {
		t.Errorf("applied %d after the corrupt entry", now)
	}
	if _, err := leader.machine.Snapshot(); err == nil {
		t.Error("a snapshot of a state that lacks an entry")
	}
	entry := fsm.SealEntry(fsm.AppendEntryHeader(nil), 1, 0, 0, fsm.Check{}, 0)
	leader.machine.Apply(&raft.Log{Index: 1 << 20, Term: 1, Data: entry})
	if leader.machine.Facts().Applied > applied {
		t.Error("an entry was applied past the corrupt one")
	}
	if err := leader.machine.Restore(io.NopCloser(strings.NewReader(""))); err == nil {
		t.Error("a snapshot was installed into a node that has stopped")
	}
}

func TestPanicInTheMachineStopsTheNode(t *testing.T) {
	bubble.Test(t, testPanicInTheMachineStopsTheNode)
}

func testPanicInTheMachineStopsTheNode(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	leader := w.leader()
	p := w.open(leader, time.Minute)
	alter := func(log *raft.Log) { log.Index = 1 } // which is out of order
	leader.stateMachine.alter.Store(&alter)
	unknown := w.submit(leader, p.acquire("n", 0))
	w.wantStopped(leader, ErrBug)
	if got := unknown.response(); !errors.Is(got.err, lockapi.ErrUnknown) {
		t.Errorf("answered %+v", got)
	}
}

// An embedded node fails. Its client returns an error instead of waiting for a response.
func TestEmbeddedClientOfAFailedNode(t *testing.T) {
	bubble.Test(t, testEmbeddedClientOfAFailedNode)
}

func testEmbeddedClientOfAFailedNode(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	node := w.leader()
	client, err := lockapi.New(node.Backend(), lockapi.Options{TTL: time.Minute})
	require.NoError(t, err)
	held, err := client.Mutex("held").Acquire(t.Context())
	require.NoError(t, err)
	waits := client.Mutex("held").AcquireAsync(t.Context())
	alter := func(log *raft.Log) { log.Index = 1 } // which is out of order
	node.stateMachine.alter.Store(&alter)
	for range 2 { // one that was sent, and one that was not
		if g, err := client.Mutex("n").Acquire(t.Context()); !errors.Is(err, lockapi.ErrClosed) ||
			errors.Is(err, lockapi.ErrUnavailable) {
			t.Errorf("got %v, %v; want ErrClosed, and not ErrUnavailable", g, err)
		}
	}
	if _, err := waits.Result(); !errors.Is(err, lockapi.ErrClosed) || errors.Is(err, lockapi.ErrUnavailable) {
		t.Errorf("got %v; want ErrClosed, and not ErrUnavailable", err)
	}
	<-held.Done()
	assert.NoError(t, client.Close(t.Context()))
}

// Raft shuts itself down if its leader finds that it has no vote.
//
//fault:raft-shuts-down-unnoticed
func TestNodeFailsWithItsRaft(t *testing.T) { bubble.Test(t, testNodeFailsWithItsRaft) }

func testNodeFailsWithItsRaft(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	old := w.leader()
	_ = old.raft.DemoteVoter(old.members.Self().Server(), 0, testTimeout).Error() // no step would do that
	w.wantStopped(old, ErrStuck)
	w.successorOf(old)
}
