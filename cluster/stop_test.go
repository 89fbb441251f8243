package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership"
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
