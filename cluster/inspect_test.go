package cluster

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// No kind of local read returns a state that is disputed, or that belongs to a failed node.
func TestUntrustedStateIsNotRead(t *testing.T) { bubble.Test(t, testUntrustedStateIsNotRead) }

func testUntrustedStateIsNotRead(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	require.NoError(t, n.Abort()) // so that the mismatch is not resolved
	wantReads := func(want error) {
		t.Helper()
		assert.ErrorIs(t, n.internal().Look(func(fsm.BriefView) {}), want, "Look")
		for _, brief := range []bool{false, true} {
			_, err := n.Inspect(w.ctx(), backend.Query{Name: "x", Stale: true, Brief: brief})
			assert.ErrorIs(t, err, want, "Inspect")
		}
		_, err := n.internal().ReadKeyspace(w.ctx(), true)
		assert.ErrorIs(t, err, want, "ReadKeyspace")
	}
	wantReads(nil)

	own := n.machine.Facts().Chain
	q := peers.Request{Kind: peers.RequestCompare, Check: fsm.Check{Index: own.Index, Hash: own.Hash + 1}}
	assert.Equal(t, peers.Reply{Check: own, Witness: true}, n.respond(w.ctx(), member.Ref{ID: "a"}, q), "reply")
	wantReads(backend.ErrUnavailable)
	_, err := n.propose(nil)()
	assert.ErrorIs(t, err, backend.ErrUnavailable, "a proposal")
	if why := n.ownHealth().Waiting; !strings.HasPrefix(why, mismatchPrefix) || !strings.HasSuffix(why, "at node a") {
		t.Errorf("the status says %q", why)
	}

	n.fail(ErrCorrupt)
	n.fail(ErrStuck) // only the first cause counts
	wantReads(ErrCorrupt)
	assert.ErrorIs(t, n.Health(), ErrCorrupt)
	assert.ErrorIs(t, n.WaitHealthy(w.ctx()), ErrCorrupt)
}

// Reads that must be current fail without a leader, instead of using the local state.
func TestCurrentReadsNeedALeader(t *testing.T) { bubble.Test(t, testCurrentReadsNeedALeader) }

func testCurrentReadsNeedALeader(t *testing.T) {
	n := openEmpty(t, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	errorOf := func(_ any, err error) error { return err }
	for what, err := range map[string]error{
		"Inspect":      errorOf(n.internal().Inspect(ctx, backend.Query{Name: "x", Brief: true})),
		"ReadKeyspace": errorOf(n.internal().ReadKeyspace(ctx, false)),
		"Clients":      errorOf(n.internal().Clients(ctx, admin.ClientQuery{})),
		"EndIdentity":  errorOf(n.internal().EndIdentity(ctx, "alice")),
		"SaveSnapshot": n.internal().SaveSnapshot(ctx, io.Discard),
	} {
		assert.ErrorIs(t, err, backend.ErrUnavailable, what)
		assert.ErrorIs(t, err, context.Canceled, what)
	}
	assert.ErrorIs(t, n.checkWatchStart(ctx, 0), backend.ErrUnavailable, "a watch from now on")
}

// A digest of zero would look like a diverged state.
func TestUnknownDigestIsRefused(t *testing.T) { bubble.Test(t, testUnknownDigestIsRefused) }

func testUnknownDigestIsRefused(t *testing.T) {
	q := peers.Request{Kind: peers.RequestDigest, Check: fsm.Check{Index: 9}}
	r := openEmpty(t, Config{}).respond(t.Context(), member.Ref{ID: "b"}, q)
	assert.Equal(t, peers.RefusedUnavailable, r.Refusal.Code, "refusal")
}

// A follower has applied an entry and responded to its client before the leader has applied it. A
// read on the leader still reflects it.
func TestReadShowsWhatOthersHaveApplied(t *testing.T) {
	bubble.Test(t, testReadShowsWhatOthersHaveApplied)
}

func testReadShowsWhatOthersHaveApplied(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	p := w.open(follower, time.Minute)
	w.until("all to be applied", func() bool { return uint64(leader.machine.AppliedIndex()) == leader.commitIndex() })
	leader.stateMachine.mu.Lock()
	w.submit(follower, p.acquire("n", 0)).wantOK()

	views := make(chan backend.View, 1)
	go func() {
		v, err := leader.Inspect(w.ctx(), backend.Query{Name: "n"})
		assert.NoError(t, err)
		views <- v
	}()
	w.until("the read to wait for an entry", func() bool { return leader.logReads.inFlight() || len(views) > 0 })
	leader.stateMachine.mu.Unlock()
	if v := <-views; len(v.Locks) != 1 || len(v.Locks[0].Holders) != 1 {
		t.Errorf("an acknowledged grant is missing: %+v", v)
	}
}

// Heartbeats confirm a leader even while its entry stays uncommitted for a long time. It must not
// serve reads from its state, which would suggest that the entry had no effect. It waits for that
// entry, and adds none.
func TestReadWhileNothingIsCommitted(t *testing.T) {
	bubble.Test(t, testReadWhileNothingIsCommitted)
}

func testReadWhileNothingIsCommitted(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, wake := w.stopWriting()
	defer wake()
	w.submit(leader, api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	p := leader.leadership.Current().Proposer
	w.until("the entry to be late", p.Stalled)
	view := make(chan bool, 1)
	go func() { view <- leader.confirmedView(leader.leadership.Current()) != nil }()
	time.Sleep(2 * leader.cfg.HeartbeatTimeout)
	// Counting entries would prove nothing, because the node resends the stalled command.
	if len(view) > 0 {
		t.Fatalf("the read did not wait; served from the state rather than through another entry: %t", <-view)
	}
	wake()
	<-view
}

// A follower asks the leader for a read index and writes nothing to the log. The read reflects
// everything acknowledged before it, although Raft would take seconds here to notify the follower
// of the commit.
func TestReadAtAFollower(t *testing.T) { bubble.Test(t, testReadAtAFollower) }

func testReadAtAFollower(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	p := w.open(follower, time.Minute)
	for range 5 {
		grant := w.do(follower, p.acquire("n", 0))
		// The follower can apply the acquire first, and a leader that lags reads through the log.
		w.until("the leader to apply it", func() bool {
			return uint64(leader.machine.AppliedIndex()) == leader.raft.LastIndex()
		})
		before := leader.Metrics().Entries
		v, err := follower.Inspect(t.Context(), backend.Query{Name: "n"})
		if err != nil || len(v.Locks[0].Holders) != 1 || v.Locks[0].Holders[0].Token != grant.Token {
			t.Fatalf("%+v, %v; token %d holds", v.Locks, err, grant.Token)
		}
		if n := leader.Metrics().Entries - before; n != 0 {
			t.Errorf("%d entries for a read", n)
		}
		w.do(follower, p.release(grant.Grant))
	}
}

// A stale read reflects at least its node's earlier responses, even those that the leader returned
// and the node has not applied yet.
func TestStaleReadsAreNotOlderThanReplies(t *testing.T) {
	bubble.Test(t, testStaleReadsAreNotOlderThanReplies)
}

func testStaleReadsAreNotOlderThanReplies(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	p := w.open(follower, time.Minute)
	for _, q := range []backend.Query{{Prefix: "n", Limit: 1, Stale: true}, {Name: "n", Stale: true}} {
		follower.stateMachine.mu.Lock()
		grant := w.do(follower, p.acquire("n", 0))
		views := make(chan backend.View, 1)
		go func() {
			v, err := follower.Inspect(t.Context(), q)
			assert.NoError(t, err)
			views <- v
		}()
		time.Sleep(20 * time.Millisecond) // give a wrong response time to arrive
		follower.stateMachine.mu.Unlock()
		if v := <-views; len(v.Locks) != 1 || len(v.Locks[0].Holders) != 1 || v.Locks[0].Holders[0].Token != grant.Token {
			t.Errorf("%+v: %+v; token %d holds", q, v.Locks, grant.Token)
		}
		w.do(follower, p.release(grant.Grant))
	}
}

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

func (w *testCluster) isCurrent(c *testNode) bool { return c.internal().Confirmation(w.ctx()).Current }

// However rarely it is asked, an idle node is current.
func TestIdleStateIsCurrent(t *testing.T) {
	for name, size := range map[string]int{"alone": 1, "three": 3} {
		t.Run(name, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { testIdleStateIsCurrent(t, size) }) })
	}
}

func testIdleStateIsCurrent(t *testing.T, size int) {
	w := newTestCluster(t, size, nil)
	for _, c := range w.all() {
		w.ready(c)
	}
	for _, pause := range []time.Duration{0, time.Second, 20 * time.Second} {
		time.Sleep(pause)
		for _, c := range w.all() {
			require.True(t, w.isCurrent(c), "%s after %v", c.cfg.ID, pause)
		}
	}
}

//fault:old-state-looks-current
func TestPartitionedStateIsNotCurrent(t *testing.T) {
	for name, choose := range map[string]func(*testCluster) *testNode{
		"leader": (*testCluster).leader, "follower": (*testCluster).follower,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newTestCluster(t, 3, nil)
				c := choose(w)
				w.ready(c)
				time.Sleep(2 * confirmTimeout)
				w.partition(c) // it still knows a leader
				cut := time.Now()
				for range 3 {
					got := c.internal().Confirmation(w.ctx())
					require.False(t, got.Current)
					require.WithinRange(t, got.At, cut.Add(-time.Minute), cut)
					time.Sleep(time.Second)
				}
				w.partition()
				w.until("a new confirmation", func() bool { return w.isCurrent(c) })
			})
		})
	}
}

func TestRestartedStateIsNotCurrent(t *testing.T) { bubble.Test(t, testRestartedStateIsNotCurrent) }

func testRestartedStateIsNotCurrent(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	w.leader()
	all := w.all()
	for _, c := range all {
		w.kill(c)
	}
	w.restart(all[0])
	time.Sleep(2 * confirmTimeout)
	require.Zero(t, all[0].internal().Confirmation(w.ctx()))
	w.restart(all[1])
	w.until("a confirmation", func() bool { return w.isCurrent(all[0]) })
}

// A follower that cannot store entries still hears from its leader.
func TestLaggingStateIsNotCurrent(t *testing.T) { bubble.Test(t, testLaggingStateIsNotCurrent) }

func testLaggingStateIsNotCurrent(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	w.ready(follower)
	time.Sleep(2 * confirmTimeout)
	follower.disk.Lock()
	w.open(leader, time.Minute)
	current := w.isCurrent(follower)
	follower.disk.Unlock()
	require.False(t, current)
	w.until("it to catch up", func() bool { return w.isCurrent(follower) })
}

//fault:unrestored-state-looks-current
func TestStateThatAwaitsABackupIsNotCurrent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newAwaitingCluster(t, 1)
		c := w.all()[0]
		_, err := c.readThroughLog(w.ctx())
		require.NoError(t, err)
		require.Zero(t, c.internal().Confirmation(w.ctx()))
	})
}
