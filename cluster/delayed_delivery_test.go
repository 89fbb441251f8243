package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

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
