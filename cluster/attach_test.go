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
	"github.com/lockd-io/lockd/test/kit/bubble"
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
