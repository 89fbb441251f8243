package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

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
