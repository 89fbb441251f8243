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
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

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
