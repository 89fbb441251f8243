package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

// noPending reports whether this node has no pending commands.
func (c *testNode) noPending() bool { return c.Metrics().Pending == 0 }

// A follower responds with the outcome that the leader returns. In this test it cannot apply
// anything until it has responded.
func TestFollowerRespondsBeforeLocalApply(t *testing.T) {
	bubble.Test(t, testFollowerRespondsBeforeLocalApply)
}

func testFollowerRespondsBeforeLocalApply(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	p := w.open(follower, time.Minute)
	w.until("the follower to apply the open", follower.noPending)

	follower.stateMachine.mu.Lock()
	before := follower.Metrics().AppliedIndex
	got := w.do(follower, p.acquire("n", 0))
	after := follower.Metrics().AppliedIndex
	follower.stateMachine.mu.Unlock()
	if got.Status != api.StatusOK || before != after || got.Index <= before {
		t.Fatalf("answered %+v; applied %d before and %d after", got, before, after)
	}
	// The follower's local apply comes later and is compared. Then nothing is pending.
	w.until("the own apply", follower.noPending)
	assert.NoError(t, follower.Err())
}

// A node installs a snapshot that replaces entries for which its callers are waiting. They get
// responses without a message from the leader. Acquires are the exception: only a response from the
// log proves that the session was renewed at that time.
func TestInstalledSnapshotCompletesCommands(t *testing.T) {
	bubble.Test(t, testInstalledSnapshotCompletesCommands)
}

func testInstalledSnapshotCompletesCommands(t *testing.T) {
	w := newTestCluster(t, 3, func(c *Config) { c.TrailingLogs = 1 })
	leader, follower := w.leaderAndFollower()
	holder, p, gone := w.open(leader, time.Minute), w.open(leader, time.Minute), w.open(leader, time.Minute)
	held := w.do(leader, holder.acquire("held", 0))
	ctx := w.ctx()
	events, err := follower.Attach(ctx, p.attachment(1))
	require.NoError(t, err)
	ends, err := follower.Attach(ctx, gone.attachment(1))
	require.NoError(t, err)

	// The follower is partitioned. Its commands wait, and are executed through another node.
	w.partition(follower)
	w.until("the follower to miss its leader", func() bool { id, _ := follower.Leader(); return id == "" })
	done := p.next(api.Command{Op: api.OpRelease, Grant: 1 << 40})
	parked, unknown := p.acquire("held", api.Forever), p.acquire("later", 0)
	waiting := []*submission{w.submit(follower, done), w.submit(follower, parked), w.submit(follower, unknown)}
	first := w.do(leader, done)
	w.do(leader, parked)
	w.do(leader, holder.release(held.Grant)) // an event for p
	w.do(leader, gone.next(api.Command{Op: api.OpClose}))
	for range 20 {
		w.do(leader, p.next(api.Command{Op: api.OpRelease, Grant: 1 << 40}))
	}
	require.NoError(t, leader.raft.Snapshot().Error())
	w.blockStreams(transport.KindForward, true)
	w.partition()
	if a := waiting[0].response(); a.err != nil || a.result != first {
		t.Errorf("the executed one: %+v, want %+v", a, first)
	}
	if o := <-events; o.Kind != api.OutcomeGranted || o.Key != parked.Key() {
		t.Errorf("the event: %+v", o)
	}
	if o, open := <-ends; !open || o.Kind != api.OutcomeEnded {
		t.Errorf("the ended session: %+v, %v", o, open)
	}
	if _, open := <-ends; open {
		t.Error("the ended session's channel is open")
	}
	for _, a := range waiting[1:] {
		if n := len(a.responses()); n != 0 {
			t.Error("an acquire was answered out of the state")
		}
	}
	w.blockStreams(transport.KindForward, false)
	if a := waiting[1].response(); a.err != nil || a.result.Status != api.StatusOK {
		t.Errorf("the one that was queued and granted: %+v", a)
	}
	if a := waiting[2].response(); a.err != nil || a.result.Status != api.StatusOK {
		t.Errorf("the unknown one, sent again: %+v", a)
	}
}

// A lossySender loses the first commands that it gets.
type lossySender struct {
	to   forward.Sender
	left atomic.Int32
}

func (l *lossySender) Put(op api.Op, id api.SessionID, raw []byte) bool {
	if l.left.Add(-1) >= 0 {
		return true
	}
	return l.to.Put(op, id, raw)
}

// A frame is lost, while the stream and the leader stay the same.
func TestLostFrameIsResent(t *testing.T) { bubble.Test(t, testLostFrameIsResent) }

func testLostFrameIsResent(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	p := w.open(follower, time.Minute)
	w.loseNext(follower)
	w.want(follower, p.acquire("n", 0), api.StatusOK)
}

// A partitioned leader cannot acknowledge anything, although it still receives commands.
func TestDeposedLeaderAcknowledgesNothing(t *testing.T) {
	bubble.Test(t, testDeposedLeaderAcknowledgesNothing)
}

func testDeposedLeaderAcknowledgesNothing(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	old := w.leader()
	p, q := w.open(old, time.Minute), w.open(old, time.Minute)
	w.partition(old)
	lost := w.submit(old, p.acquire("n", 0))
	next := w.successorOf(old)
	won := w.do(next, q.acquire("n", 0))
	if won.Status != api.StatusOK {
		t.Fatalf("at the new leader: %+v", won)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	_, err := old.Do(ctx, p.acquire("m", 0))
	if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, lockapi.ErrUnknown) &&
		!errors.Is(err, lockapi.ErrUnavailable) {
		t.Errorf("at the old leader: %v", err)
	}
	if got := lost.responses(); len(got) != 0 {
		t.Fatalf("the old leader answered %+v", got)
	}
	if _, err := old.Inspect(ctx, backend.Query{Name: "n"}); !errors.Is(err, lockapi.ErrUnavailable) {
		t.Errorf("the old leader read: %v", err)
	}
	w.partition()
	if got := lost.response(); got.err != nil || got.result.Status != api.StatusBusy {
		t.Errorf("after the heal: %+v, want busy", got)
	}
}

// T3, with real Raft: an entry stamped in an older term commits in this one. Its commands are
// applied, but it does not advance machine time.
func TestEntryOfAnOlderTermDoesNotAdvanceTime(t *testing.T) {
	bubble.Test(t, testEntryOfAnOlderTermDoesNotAdvanceTime)
}

func testEntryOfAnOlderTermDoesNotAdvanceTime(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader := w.leader()
	p := w.open(leader, time.Minute)
	c := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: 60 * api.Second}
	term := api.Term(leader.raft.CurrentTerm())
	logged := c
	logged.Secret = sha256.Sum256(c.Secret[:])
	body := api.AppendCommand(fsm.AppendEntryHeader(nil), &logged)
	entry := fsm.SealEntry(body, term-1, api.Instant(3*api.Hour), 0, fsm.Check{}, 1)
	require.NoError(t, leader.raft.Apply(entry, 0).Error())
	for _, node := range w.all() {
		view, err := node.Inspect(w.ctx(), backend.Query{Name: "n"})
		if err != nil || view.At >= api.Instant(api.Hour) {
			t.Errorf("%s: at %v, %v", node.id, time.Duration(view.At), err)
		}
	}
	w.want(leader, p.acquire("n", 0), api.StatusOK)
	if r := w.do(leader, c); r.Status != api.StatusOK || r.Session != p.id+1 {
		t.Errorf("its command did not run: %+v", r)
	}
}
