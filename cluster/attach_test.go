package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

func (p *testSession) attach(at *testNode, ctx context.Context, renewal api.Seq) <-chan api.Outcome {
	p.w.t.Helper()
	events, err := at.Attach(ctx, p.attachment(renewal))
	require.NoError(p.w.t, err)
	return events
}

func (w *testCluster) next(events <-chan api.Outcome) api.Outcome {
	w.t.Helper()
	select {
	case o, open := <-events:
		if !open {
			w.t.Fatal("the channel closed")
		}
		return o
	case <-time.After(testTimeout):
		w.t.Fatal("no event")
	}
	return api.Outcome{}
}

func (w *testCluster) closed(events <-chan api.Outcome) {
	w.t.Helper()
	select {
	case o, open := <-events:
		if open {
			w.t.Fatalf("got %+v; want a closed channel", o)
		}
	case <-time.After(testTimeout):
		w.t.Fatal("the channel stays open")
	}
}

// A released lock is granted to a session that waits at another node.
func TestGrantReachesItsNode(t *testing.T) { bubble.Test(t, testGrantReachesItsNode) }

func testGrantReachesItsNode(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	ctx := w.ctx()
	holder, waiter := w.open(w.leader(), time.Minute), w.open(w.follower(), time.Minute)
	events := waiter.attach(w.follower(), ctx, 1)
	held := w.do(w.leader(), holder.acquire("n", 0))
	acquire := waiter.acquire("n", api.Forever)
	if r := w.do(w.follower(), acquire); r.Status != api.StatusQueued || r.QueuePosition() != 1 {
		t.Fatalf("got %+v; want it queued first", r)
	}
	w.do(w.leader(), holder.release(held.Grant))
	o := w.next(events)
	if o.Kind != api.OutcomeGranted || o.Key != acquire.Key() || o.Event != 1 || o.Result.Token <= held.Token {
		t.Errorf("got %+v; want the grant as event 1, with a higher token", o)
	}
}

// The event returned by the leader suffices: the waiter's node applies nothing in this test.
func TestGrantComesFromTheLeader(t *testing.T) { bubble.Test(t, testGrantComesFromTheLeader) }

func testGrantComesFromTheLeader(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	ctx := w.ctx()
	leader, follower := w.leaderAndFollower()
	holder, waiter := w.open(leader, time.Minute), w.open(leader, time.Minute)
	events := waiter.attach(follower, ctx, 1)
	held := w.do(leader, holder.acquire("n", 0))
	w.do(follower, waiter.acquire("n", api.Forever))
	follower.stateMachine.mu.Lock()
	w.do(leader, holder.release(held.Grant))
	o := w.next(events)
	follower.stateMachine.mu.Unlock()
	if o.Kind != api.OutcomeGranted {
		t.Errorf("got %+v; want a grant", o)
	}
}

func TestAttachRedeliversMissedEvents(t *testing.T) {
	bubble.Test(t, testAttachRedeliversMissedEvents)
}

func testAttachRedeliversMissedEvents(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	ctx, cancel := w.context()
	defer cancel()
	at := w.leader()
	p := w.open(at, time.Minute)
	c := p.acquire("n", 0)
	c.MaxHold = api.Millisecond
	w.want(at, c, api.StatusOK)
	w.until("the loss", func() bool {
		ctx := w.ctx()
		v, err := at.Inspect(ctx, backend.Query{Name: "n"})
		return err == nil && len(v.Locks[0].Holders) == 0
	})
	first := p.attach(at, ctx, 1)
	if o := w.next(first); o.Kind != api.OutcomeLoss || o.Event != 1 || o.Result.Status != api.StatusMaxHold {
		t.Errorf("got %+v; want the loss by max hold as event 1", o)
	}
	// The event is not acknowledged, so a later attach gets it too.
	second := p.attach(at, ctx, 2)
	if o := w.next(second); o.Kind != api.OutcomeLoss || o.Event != 1 {
		t.Errorf("got %+v; want the loss as event 1 again", o)
	}
	// The event is acknowledged, so it is not redelivered.
	a := p.attachment(3)
	a.Seen = 1
	third, err := at.Attach(ctx, a)
	require.NoError(t, err)
	w.want(at, p.next(api.Command{Op: api.OpClose, Seen: 1}), api.StatusOK)
	if o := w.next(third); o.Kind != api.OutcomeEnded {
		t.Errorf("got %+v; want the session's end", o)
	}
	w.closed(third)
	_, err = at.Attach(ctx, a)
	assert.ErrorIs(t, err, lockapi.ErrSessionGone, "to a session that is gone")
}

// An attach without the secret gets no events and does not affect other listeners.
func TestAttachNeedsTheSecret(t *testing.T) { bubble.Test(t, testAttachNeedsTheSecret) }

func testAttachNeedsTheSecret(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	ctx := w.ctx()
	at := w.leader()
	p := w.open(at, time.Minute)
	events := p.attach(at, ctx, 1)
	stranger := p.attachment(1)
	stranger.Secret[0]++
	_, err := at.Attach(ctx, stranger)
	assert.ErrorIs(t, err, backend.ErrBadSecret, "without the secret")
	w.do(at, p.next(api.Command{Op: api.OpClose}))
	if o := w.next(events); o.Kind != api.OutcomeEnded {
		t.Errorf("got %+v; want the session's end", o)
	}
}

func TestAttachEndsWithItsContext(t *testing.T) { bubble.Test(t, testAttachEndsWithItsContext) }

func testAttachEndsWithItsContext(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	at := w.leader()
	p := w.open(at, time.Minute)
	ctx, cancel := w.context()
	events := p.attach(at, ctx, 1)
	cancel()
	w.closed(events)
	_, err := at.Attach(ctx, p.attachment(2))
	assert.ErrorIs(t, err, context.Canceled, "with an ended context")
	if n := at.Metrics().Attached; n != 0 {
		t.Errorf("%d subscriptions left", n)
	}
}

// A client reattaches after its node has stopped. Like any other command, the attach fails
// permanently: ErrUnavailable would invite a retry.
func TestAttachToAStoppedNode(t *testing.T) { bubble.Test(t, testAttachToAStoppedNode) }

func testAttachToAStoppedNode(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	node := w.leader()
	p := w.open(node, time.Minute)
	require.NoError(t, node.Abort())
	_, err := node.Attach(t.Context(), p.attachment(1))
	later := make(chan error, 1)
	node.internal().Subscribe(p.attachment(2), nil, func(err error) { later <- err })
	for _, err := range []error{err, <-later} {
		if !errors.Is(err, lockapi.ErrClosed) || errors.Is(err, lockapi.ErrUnavailable) {
			t.Errorf("got %v; want ErrClosed, and not ErrUnavailable", err)
		}
	}
}

func TestAttachCommandHasTheWholeAttachment(t *testing.T) {
	a := backend.Attachment{
		Session: 1, Renewal: 3, Seen: 4, Observed: 5, Secret: api.Secret{6}, Identity: "alice",
	}
	wantAllSet(t, a, "Reliance", "Caller") // those are not sent
	got := attachCommand(a, api.Nonce{})
	assert.Equal(t, api.Command{
		Op: api.OpAttach, Nonce: got.Nonce,
		Session: 1, Seq: 3, Seen: 4, Observed: 5, Secret: api.Secret{6}, Identity: "alice",
	}, got, "command")
}

// The client has left a node without a leader. Its attach must not renew the session once that node
// is back.
//
//fault:attach-outlives-its-connection
func TestAttachEndsWithItsConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3, nil)
		leader, follower := w.leaderAndFollower()
		a := w.open(leader, time.Hour).attachment(1)
		w.partition(follower)
		w.until("the follower to lose its route", func() bool { return follower.pending.Route() == nil })
		connection, end := context.WithCancel(t.Context())
		a.Caller = caller.Of(caller.Detach(connection))
		attached := make(chan error, 1)
		follower.internal().Subscribe(a, func(*api.Outcome) bool { return true }, func(err error) { attached <- err })
		end()
		w.partition()
		require.ErrorIs(t, <-attached, caller.ErrGone)
	})
}

// connect attaches the session as a client's connection does, and returns what ends it.
func (p *testSession) connect(at *testNode) (disconnect func()) {
	attached := make(chan error, 1)
	ignore := func(*api.Outcome) bool { return true }
	disconnect = at.internal().Subscribe(p.attachment(1), ignore, func(err error) { attached <- err })
	require.NoError(p.w.t, <-attached)
	return disconnect
}

// One waiter's connection ends, and another has moved to a second connection before its first one
// ends. Across a leader change, the lock goes to the one that moved, and then to the one that
// returned, ahead of a later one.
func TestDisconnectedWaiterIsSkipped(t *testing.T) {
	bubble.Test(t, testDisconnectedWaiterIsSkipped)
}

func testDisconnectedWaiterIsSkipped(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	open := func() *testSession { return w.open(leader, time.Hour) }
	holder, killed, moved, last := open(), open(), open(), open()
	kill, leave := killed.connect(follower), moved.connect(follower)
	held := w.do(leader, holder.acquire("n", 0))
	for _, p := range []*testSession{killed, moved, last} {
		w.want(leader, p.acquire("n", api.Forever), api.StatusQueued)
	}
	moved.connect(follower)
	leave()
	kill()
	lock := func() api.LockView { return follower.machine.View().Lock("n") }
	w.until("the waiter to be disconnected", func() bool {
		return len(lock().Waiters) == 3 && lock().Waiters[0].Disconnected
	})
	w.kill(leader)

	w.want(follower, holder.release(held.Grant), api.StatusOK)
	holds := func(p *testSession) func() bool {
		return func() bool { return len(lock().Holders) == 1 && lock().Holders[0].Session == p.id }
	}
	w.until("the waiter that moved to get the lock", holds(moved))
	killed.connect(follower)
	w.want(follower, moved.next(api.Command{Op: api.OpClose}), api.StatusOK)
	w.until("the waiter that returned to get the lock", holds(killed))
}

// During an election, a client's attach at the node that it leaves can be applied after its attach
// at the next one. The report about the old connection then counts, and must be undone.
func TestDelayedAttachDoesNotDisconnect(t *testing.T) {
	bubble.Test(t, testDelayedAttachDoesNotDisconnect)
}

func testDelayedAttachDoesNotDisconnect(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	holder, waiter := w.open(leader, time.Hour), w.open(leader, time.Hour)
	held := w.do(leader, holder.acquire("n", 0))
	w.want(leader, waiter.acquire("n", api.Forever), api.StatusQueued)
	waiter.connect(leader)
	leave := waiter.connect(follower)
	before := w.do(leader, api.Command{Op: api.OpRead, Nonce: api.Nonce{Lo: 1}}).Index
	leave()
	w.until("the report", func() bool { return leader.machine.AppliedIndex() > before })
	w.want(leader, holder.release(held.Grant), api.StatusOK)
	w.until("the waiter to get the lock", func() bool { return leader.machine.View().Lock("n").Holds == 1 })
}

// inspect returns the result of a linearizable read of a name.
func (w *testCluster) inspect(name string) api.LockView {
	w.t.Helper()
	v, err := w.leader().Inspect(w.ctx(), backend.Query{Name: name})
	require.NoError(w.t, err)
	return v.Locks[0]
}

// wantStatus fails the test unless the response has the given status.
func (a *submission) wantStatus(what string, status api.Status) api.Result {
	a.w.t.Helper()
	got := a.response()
	if got.err != nil || got.result.Status != status {
		a.w.t.Errorf("%s: %+v, want %v", what, got, status)
	}
	return got.result
}

// A node with pending commands is partitioned, and their clients continue through other nodes. When
// it returns, it sends all of them late. They must have no unexpected effect: what was withdrawn
// stays withdrawn, and what was refused stays refused, though it would succeed now. Commands from
// an ended or a fenced session have no effect.
func TestDelayedCommandsOfAPartitionedNode(t *testing.T) {
	bubble.Test(t, testDelayedCommandsOfAPartitionedNode)
}

func testDelayedCommandsOfAPartitionedNode(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, cutOff := w.leaderAndFollower()
	p, q, taken := w.open(leader, time.Minute), w.open(leader, time.Minute), w.open(leader, time.Minute)
	short := &testSession{w: w, secret: api.Secret{1}}
	opening := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: short.secret, TTL: api.TTLMin}
	short.id = w.do(leader, opening).Session
	held := w.do(leader, q.acquire("refused", 0))
	// Its next responses must not come from entries that it has yet to apply.
	w.until("it to have applied all that", func() bool { return cutOff.machine.Facts().Applied >= held.Index })
	w.partition(cutOff)
	w.until("it to miss the others", func() bool { id, _ := cutOff.Leader(); return id == "" })

	withdrawn, refused := p.acquire("withdrawn", api.Forever), p.acquire("refused", 0)
	ended, fenced := short.acquire("ended", api.Forever), taken.acquire("fenced", api.Forever)
	var late []*submission
	for _, c := range []api.Command{withdrawn, refused, opening, ended, fenced} {
		late = append(late, w.submit(cutOff, c))
	}
	w.want(leader, p.next(api.Command{Op: api.OpAbandon, Target: withdrawn.Seq}), api.StatusOK)
	w.want(leader, refused, api.StatusBusy)
	w.do(leader, q.release(held.Grant))
	kept := taken.acquire("kept", 0)
	given := w.do(leader, kept)
	kept.Owner = "a copy of the process"
	w.want(leader, kept, api.StatusSeqReused)
	w.until("the short session to end", func() bool { return leader.Metrics().Sessions == 3 })

	w.partition()
	late[0].wantStatus("withdrawn", api.StatusAbandoned)
	late[1].wantStatus("refused", api.StatusBusy)
	if another := late[2].wantStatus("an open", api.StatusOK).Session; another <= short.id {
		t.Errorf("a late open gave session %d, after %d", another, short.id)
	}
	late[3].wantStatus("of an ended session", api.StatusSessionGone)
	late[4].wantStatus("of a fenced session", api.StatusSessionGone)
	for _, name := range []string{"withdrawn", "refused", "ended", "fenced"} {
		if v := w.inspect(name); len(v.Holders)+len(v.Waiters) != 0 {
			t.Errorf("%q: got %+v; want no holder and no waiter", name, v)
		}
	}
	if v := w.inspect("kept"); len(v.Holders) != 1 || v.Holders[0].Token != given.Token {
		t.Errorf("the fenced session must keep its lock: %+v", v)
	}
	w.until("the abandoned session to end", func() bool { return leader.Metrics().Sessions == 3 })
}

// A session loses a lock while it receives no events, and another session acquires it. In one case
// the session's node has died and it later attaches elsewhere; in the other its node installs a
// snapshot and so skips the entry with the event. In both cases the session must be notified of the
// loss, so that two sessions never consider themselves the holder.
func TestLossIsReportedAfterAttach(t *testing.T) { bubble.Test(t, testLossIsReportedAfterAttach) }

func testLossIsReportedAfterAttach(t *testing.T) {
	w := newTestCluster(t, 3, func(c *Config) { c.TrailingLogs = 1 })
	leader, cutOff := w.leaderAndFollower()
	var dies *testNode
	for _, c := range w.all() {
		if c != leader && c != cutOff {
			dies = c
		}
	}
	ctx := w.ctx()
	moves, stays, next := w.open(leader, time.Minute), w.open(leader, time.Minute), w.open(leader, time.Minute)
	moves.attach(dies, ctx, 1)
	heard := stays.attach(cutOff, ctx, 1)
	first, second := w.do(leader, moves.acquire("a", 0)), w.do(leader, stays.acquire("b", 0))
	waits := []api.Command{next.acquire("a", api.Forever), next.acquire("b", api.Forever)}
	for _, c := range waits {
		w.want(leader, c, api.StatusQueued)
	}
	w.partition(cutOff)
	operator, err := agent.New(leader.internal(), agent.Options{})
	require.NoError(t, err)
	defer operator.Close(ctx)
	for name, p := range map[string]*testSession{"a": moves, "b": stays} {
		if r, err := operator.Force(ctx, name, p.id, 0, 0); err != nil || r.Forced() != 1 {
			t.Fatalf("%s: got %+v, %v; want one grant ended", name, r, err)
		}
	}
	w.kill(dies)
	w.restart(dies) // no session is attached to it
	w.ready(dies)
	for range 20 {
		w.do(leader, next.next(api.Command{Op: api.OpRelease, Grant: 1 << 40}))
	}
	for _, c := range []*testNode{leader, dies} { // one of them is the leader
		require.NoError(t, c.raft.Snapshot().Error())
	}
	w.partition()
	w.until("the snapshot to be installed", func() bool { return cutOff.Metrics().SnapshotsInstalled > 0 })
	if o := w.next(heard); o.Kind != api.OutcomeLoss || o.Result.Token != second.Token || o.Event != 1 {
		t.Errorf("through the snapshot: %+v", o)
	}
	if o := w.next(moves.attach(dies, ctx, 2)); o.Kind != api.OutcomeLoss || o.Result.Token != first.Token ||
		o.Event != 1 {
		t.Errorf("elsewhere: %+v", o)
	}
	for i, p := range []*testSession{moves, stays} {
		w.want(leader, p.release([]api.Result{first, second}[i].Grant), api.StatusNotHeld)
	}
	for i, lost := range []api.Result{first, second} {
		v := w.inspect([]string{"a", "b"}[i])
		if len(v.Holders) != 1 || v.Holders[0].Session != next.id || v.Holders[0].Token <= lost.Token {
			t.Errorf("%+v, after %+v", v, lost)
		}
	}
}

// One entry recalls hundreds of an embedded client's grants. Redelivering them with renewals would
// delay the writer by seconds.
func TestBurstOfRecallsIsNotDropped(t *testing.T) { bubble.Test(t, testBurstOfRecallsIsNotDropped) }

func testBurstOfRecallsIsNotDropped(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	ctx, node := w.ctx(), w.leader()
	client, err := lockapi.New(node.Backend(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(ctx)
	lock := client.RWMutex("x")
	pending := make([]*lockapi.Pending, 1000)
	for i := range pending {
		pending[i] = lock.RAcquireAsync(ctx)
	}
	var wanted []<-chan struct{}
	for _, p := range pending {
		grant, err := p.Result()
		require.NoError(t, err)
		wanted = append(wanted, grant.Wanted())
	}
	kit.WaitFor(t, "all readers listen", func() bool { return node.Metrics().Commands[api.OpKeep] >= uint64(len(wanted)) })
	defer lock.AcquireAsync(ctx).Cancel()
	for _, c := range wanted {
		<-c
	}
	if n := node.Metrics().EventsDropped; n > 0 {
		t.Errorf("%d events dropped", n)
	}
}
