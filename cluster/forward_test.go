package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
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
	"github.com/lockd-io/lockd/test/kit"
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

// X7, with real Raft and all kinds of commands: every duplicate gets the same or an equivalent
// response.
func TestInstalledSnapshotCompletesAllCommands(t *testing.T) {
	bubble.Test(t, testInstalledSnapshotCompletesAllCommands)
}

func testInstalledSnapshotCompletesAllCommands(t *testing.T) {
	w := newTestCluster(t, 3, func(c *Config) { c.TrailingLogs = 1 })
	leader, follower := w.leaderAndFollower()
	holder, p := w.open(leader, time.Minute), w.open(leader, time.Minute)
	held := w.do(leader, holder.acquire("held", 0))
	w.partition(follower)
	w.until("the follower to miss its leader", func() bool { id, _ := follower.Leader(); return id == "" })

	granted, parked := p.acquire("free", 0), p.acquire("held", api.Forever)
	released := p.next(api.Command{Op: api.OpRelease, Grant: 1 << 40})
	open := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: p.secret, TTL: 60 * api.Second}
	renew := api.Command{Op: api.OpRenew, Session: p.id, Seq: 7}
	all := []api.Command{granted, parked, released, open, renew}
	var waiting []*submission
	for _, c := range all {
		waiting = append(waiting, w.submit(follower, c))
	}
	read := make(chan backend.View, 1)
	ctx := w.ctx()
	go func() {
		view, err := follower.Inspect(ctx, backend.Query{Name: "held"})
		assert.NoError(t, err)
		read <- view
	}()
	var want []api.Result
	for _, c := range all {
		want = append(want, w.do(leader, c))
	}
	for range 20 {
		w.do(leader, holder.next(api.Command{Op: api.OpRelease, Grant: 1 << 40}))
	}
	require.NoError(t, leader.raft.Snapshot().Error())
	installed := follower.Metrics().SnapshotsInstalled
	w.partition()
	for i, a := range waiting {
		got := a.response()
		same := got.result == want[i]
		switch all[i].Op {
		case api.OpAcquire:
			same = got.result.Status == want[i].Status && got.result.Grant == want[i].Grant && got.result.Token == want[i].Token
		case api.OpOpen:
			same = got.result.Status == api.StatusOK && got.result.Session == want[i].Session
		case api.OpRenew:
			same = got.result.Status == api.StatusOK
		default: // compared above
		}
		if got.err != nil || !same {
			t.Errorf("command %d: %+v, want %+v", i, got, want[i])
		}
	}
	view := <-read
	if len(view.Locks) != 1 || len(view.Locks[0].Holders) != 1 || view.Locks[0].Holders[0].Token != held.Token ||
		len(view.Locks[0].Waiters) != 1 || view.Index <= want[len(want)-1].Index {
		t.Errorf("read %+v", view)
	}
	if n := follower.Metrics().SnapshotsInstalled; n != installed+1 {
		t.Errorf("%d snapshots installed, want one more than %d", n, installed)
	}
}

// loseNext drops a node's next command.
func (w *testCluster) loseNext(at *testNode) { w.lose(at, 1) }

// lose drops that many of a node's next commands, unless its route changes first.
func (w *testCluster) lose(at *testNode, commands int32) *lossySender {
	lossy := &lossySender{to: at.pending.Route()}
	lossy.left.Store(commands)
	at.pending.SetRoute(lossy)
	return lossy
}

// wantOK waits for a response, which must be OK.
func (a *submission) wantOK() {
	a.w.t.Helper()
	if got := a.response(); got.err != nil || got.result.Status != api.StatusOK {
		a.w.t.Errorf("got %+v; want StatusOK", got)
	}
}

// X8: each reason for resending occurs in isolation.
func TestResendOnANewStream(t *testing.T) { bubble.Test(t, testResendOnANewStream) }

func testResendOnANewStream(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	p := w.open(follower, time.Minute)
	before := follower.Metrics()
	w.lose(follower, math.MaxInt32) // so that only a new stream helps, even if it is slow to open
	a := w.submit(follower, p.acquire("n", 0))
	w.leader().listener.breakAll() // without an election
	a.wantOK()
	m := follower.Metrics()
	if m.ResentRoute == before.ResentRoute || m.ResentRefused != before.ResentRefused ||
		m.LeaderChanges != before.LeaderChanges {
		t.Errorf("after %+v, before %+v", m, before)
	}
}

func TestResendAfterTimeout(t *testing.T) { bubble.Test(t, testResendAfterTimeout) }

func testResendAfterTimeout(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	p := w.open(follower, time.Minute)
	before := follower.Metrics()
	w.loseNext(follower)
	w.submit(follower, p.acquire("n", 0)).wantOK()
	m := follower.Metrics()
	if m.ResentSilence == before.ResentSilence || m.ResentRoute != before.ResentRoute ||
		m.ResentRefused != before.ResentRefused {
		t.Errorf("after %+v, before %+v", m, before)
	}
}

// occupy fills the in-flight window of a leader that applies nothing. Further commands wait in its
// inbox.
func (w *testCluster) occupy(leader *testNode) (busy []*submission) {
	w.t.Helper()
	inbox := leader.leadership.Current().Proposer.Inbox
	read := func() int {
		c := api.Command{Op: api.OpRead, Nonce: backend.NewNonce()}
		busy = append(busy, w.submit(leader, c))
		return len(api.AppendCommand(nil, &c))
	}
	read()
	w.until("an entry to be in flight", func() bool { return leader.stateMachine.waits.Load() && inbox.Size() == 0 })
	size := 0
	for range 64 { // more than batchMin
		size += read()
	}
	w.until("the next to be in flight", func() bool { return inbox.Size() < size })
	return busy
}

// delayReads keeps a node's reads out of the log until resume is called.
func (c *testNode) delayReads() (resume func()) {
	started, resumed := make(chan struct{}), make(chan struct{})
	for {
		batch := c.logReads.join(func() (*fsm.View, error) {
			close(started)
			<-resumed
			return c.sendRead()
		})
		select {
		case <-started:
			return sync.OnceFunc(func() { close(resumed) })
		case <-batch.done: // another reader had created it
		}
	}
}

// The leader's inbox is full.
func TestResendWhenTheInboxIsFull(t *testing.T) { bubble.Test(t, testResendWhenTheInboxIsFull) }

func testResendWhenTheInboxIsFull(t *testing.T) {
	const room = 1 << 20
	w := newTestClusterWith(t, 3, nil, func(w *testCluster) { w.inboxBytes = room })
	leader, follower := w.leaderAndFollower()
	p := w.open(follower, time.Minute)
	before := follower.Metrics()
	// The leader reads by itself too. If the inbox accepted such a read, ours would wait behind it.
	resumeReads := leader.delayReads()
	defer resumeReads()
	leader.stateMachine.mu.Lock() // blocks all responses
	leaves := sync.OnceFunc(leader.stateMachine.mu.Unlock)
	defer leaves()
	inbox := leader.leadership.Current().Proposer.Inbox
	w.occupy(leader)
	crowd := api.Command{Op: api.OpAcquire, Session: 1 << 40} // the session does not exist
	for i := range api.SpecsMax {
		crowd.Specs = append(crowd.Specs, api.LockSpec{
			Name: fmt.Sprintf("%0*d", api.NameSizeMax, i), Kind: api.KindLock, Mode: api.Exclusive,
		})
	}
	// until there is no byte left
	for _, c := range []api.Command{crowd, {Op: api.OpRelease, Session: 1 << 40, Grant: 1}} {
		for c.Seq++; inbox.Put(c.Op, c.Session, api.AppendCommand(nil, &c)); c.Seq++ {
		}
	}
	resumeReads()
	a, b := w.submit(follower, p.acquire("n", 0)), w.submit(leader, p.acquire("m", 0))
	// The leader itself knows for certain that the command was not proposed.
	full := new(backend.OverloadError)
	if got := b.response(); !errors.As(got.err, &full) || full.RetryAfter == 0 || errors.Is(got.err, lockapi.ErrUnknown) ||
		!strings.Contains(got.err.Error(), "1048576") {
		t.Errorf("at the leader: %+v", got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	_, err := leader.Inspect(ctx, backend.Query{Name: "n"})
	assert.ErrorIs(t, err, lockapi.ErrOverloaded, "a read at the leader")
	w.until("a refusal to have come", func() bool { return follower.Metrics().ResentRefused > before.ResentRefused })
	if m := leader.Metrics(); m.InboxRefused < 3 || m.InboxBytes > room || m.InboxBytes < room/2 {
		t.Errorf("%d refused, %d bytes", m.InboxRefused, m.InboxBytes)
	}
	leaves()
	a.wantOK()
	if m := leader.Metrics(); m.PendingRefused < 2 {
		t.Errorf("%d refused", m.PendingRefused)
	}
	if m := follower.Metrics(); m.ResentRoute != before.ResentRoute {
		t.Errorf("%d sent again on another route", m.ResentRoute-before.ResentRoute)
	}
}

// The same node becomes the leader again in a new term, with no other leader in between. Raft
// reports the gain without the loss. Commands in the old inbox are discarded.
func TestResendInANewTermOfTheSameLeader(t *testing.T) {
	bubble.Test(t, testResendInANewTermOfTheSameLeader)
}

func testResendInANewTermOfTheSameLeader(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	p, q := w.open(follower, time.Minute), w.open(leader, time.Minute)
	w.until("both to know it", func() bool { return follower.noPending() && leader.noPending() })
	before, beside := follower.Metrics(), leader.Metrics()
	old := leader.leadership.Current().Proposer
	leader.stateMachine.mu.Lock()
	busy := w.occupy(leader)
	none := old.Inbox.Size()
	a := w.submit(follower, p.acquire("n", 0))
	w.until("one to wait", func() bool { return old.Inbox.Size() > none })
	one := old.Inbox.Size()
	b := w.submit(leader, q.acquire("m", 0))
	w.until("both to wait", func() bool { return old.Inbox.Size() > one })
	leader.leadershipChanges <- true
	w.until("it leads in a new term", func() bool { return leader.leadership.Current().Proposer != old })
	leader.stateMachine.mu.Unlock()
	for _, s := range append(busy, a, b) {
		s.wantOK()
	}
	m, n := follower.Metrics(), leader.Metrics()
	if m.ResentRefused == before.ResentRefused || m.ResentRoute != before.ResentRoute {
		t.Errorf("at the follower: after %+v, before %+v", m, before)
	}
	if n.ResentRoute == beside.ResentRoute {
		t.Errorf("at the leader: after %+v, before %+v", n, beside)
	}
}

// A node that is notified once that its commands are lost resends them once.
func TestResendAfterARefusal(t *testing.T) { bubble.Test(t, testResendAfterARefusal) }

func testResendAfterARefusal(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	p := w.open(follower, time.Minute)
	before := follower.Metrics()
	lossy := w.lose(follower, math.MaxInt32)
	a := w.submit(follower, p.acquire("n", 0))
	leader.server.RefuseAll()
	lossy.left.Store(0) // not earlier, since a timeout may have resent them by now
	a.wantOK()
	m := follower.Metrics()
	if m.ResentRefused == before.ResentRefused || m.ResentRoute != before.ResentRoute {
		t.Errorf("after %+v, before %+v", m, before)
	}
}
