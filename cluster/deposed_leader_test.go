package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// stopWriting returns a leader that is blocked on its disk until wake is called. Its proposer has
// nothing in flight and is unaware of the stall.
func (w *testCluster) stopWriting() (c *testNode, wake func()) {
	w.t.Helper()
	w.until("a leader to stall", func() bool {
		c = w.leader()
		c.disk.Lock()
		wake = sync.OnceFunc(c.disk.Unlock)
		go c.raft.Barrier(0)
		w.until("its write to wait", func() bool { return c.writing.Load() || c.raft.State() != raft.Leader })
		if c.raft.State() == raft.Leader { // it stays the leader: Raft is blocked on its writes
			return true
		}
		wake()
		return false
	})
	return c, wake
}

// Raft no longer accepts entries, as when a disk failure has ended its main loop. A proposal must
// not block forever, or the node could not be closed.
func TestRaftAcceptsNoEntry(t *testing.T) { bubble.Test(t, testRaftAcceptsNoEntry) }

func testRaftAcceptsNoEntry(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	c, wake := w.stopWriting()
	defer wake()
	w.submit(c, api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	w.until("the entry to be given up", func() bool { return c.Metrics().ProposalsRefused > 0 })
}

// A leader stalls, as if its process were paused or its disk hung. Another leader is elected, and a
// lock changes hands. The first leader then receives a read of that lock, and resumes. As far as it
// knows it is still the leader, and its followers' last messages confirm that. It must return the
// new holder or fail.
//
//fault:stale-read
func TestDeposedLeaderServesNoStaleRead(t *testing.T) {
	bubble.Test(t, testDeposedLeaderServesNoStaleRead)
}

func testDeposedLeaderServesNoStaleRead(t *testing.T) {
	readAtDeposedLeader(t, func(old *testNode) bool { return old.stateReads.inFlight() })
}

// The same leader resumes only after it has given up on a quorum's confirmation. If it resumed
// earlier, it could step down or catch up in time to hide that it serves unconfirmed reads. The
// read that gives up can be one of the node's own: if it served those unconfirmed, none would.
//
//fault:read-without-quorum
func TestUnconfirmedLeaderServesNoStaleRead(t *testing.T) {
	bubble.Test(t, testUnconfirmedLeaderServesNoStaleRead)
}

func testUnconfirmedLeaderServesNoStaleRead(t *testing.T) {
	readAtDeposedLeader(t, func(old *testNode) bool { return old.logReads.inFlight() })
}

// readAtDeposedLeader checks that a stalled and deposed leader shows a lock's new holder. That node
// stays stalled and partitioned until it has responded, or resumes reports true.
func readAtDeposedLeader(t *testing.T, resumes func(old *testNode) bool) {
	w := newTestCluster(t, 3, nil)
	p, q := w.open(w.leader(), time.Minute), w.open(w.leader(), time.Minute)
	before := w.do(w.leader(), p.acquire("n", 0))
	wait := q.acquire("n", api.Forever)
	w.do(w.leader(), wait)

	old, wake := w.stopWriting()
	defer wake()
	w.partition(old)
	next := w.successorOf(old)
	w.do(next, p.release(before.Grant))
	now := w.do(next, wait)
	if now.Status != api.StatusOK || now.Token <= before.Token {
		t.Fatalf("handed over: %+v, after %+v", now, before)
	}
	if old.raft.State() != raft.Leader || old.leadership.Current().Proposer == nil {
		t.Error("it knows that it does not lead; nothing is tested")
	}
	views := make(chan backend.View, 1)
	go func() {
		v, err := old.Inspect(w.ctx(), backend.Query{Name: "n"})
		assert.NoError(t, err)
		views <- v
	}()
	w.until("the read to wait", func() bool { return resumes(old) || len(views) > 0 })
	w.partition()
	wake()
	v := <-views
	if len(v.Locks) != 1 || len(v.Locks[0].Holders) != 1 || v.Locks[0].Holders[0].Token != now.Token {
		t.Errorf("it shows %+v; token %d holds", v.Locks, now.Token)
	}
}

// A follower is partitioned together with a leader that does not know it has been deposed, and asks
// that leader for a read index.
func TestReadWithADeposedLeader(t *testing.T) { bubble.Test(t, testReadWithADeposedLeader) }

func testReadWithADeposedLeader(t *testing.T) {
	w := newTestCluster(t, 5, nil)
	old, wake := w.stopWriting()
	defer wake()
	follower := w.others(old)[0]
	_, err := follower.Inspect(t.Context(), backend.Query{Name: "n", Stale: true})
	require.NoError(t, err)
	w.partition(old, follower)
	next := w.successorOf(old)
	p := w.open(next, time.Minute)
	grant := w.do(next, p.acquire("n", 0))
	views := make(chan backend.View, 1)
	go func() {
		v, err := follower.Inspect(w.ctx(), backend.Query{Name: "n"})
		assert.NoError(t, err)
		views <- v
	}()
	w.until("the read to begin", func() bool { return follower.stateReads.inFlight() || len(views) > 0 })
	time.Sleep(follower.cfg.HeartbeatTimeout / 4) // only a wrong response can arrive meanwhile
	w.partition()
	wake()
	if v := <-views; len(v.Locks) != 1 || len(v.Locks[0].Holders) != 1 || v.Locks[0].Holders[0].Token != grant.Token {
		t.Errorf("it shows %+v; token %d holds", v.Locks, grant.Token)
	}
}
