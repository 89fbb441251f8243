package cluster

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A scenario is a cluster of three whose clients follow a fixed script, and record a history for
// the checkers. Package jepsen hits such histories by chance, and a scenario forces one.
type scenario struct {
	*testCluster
	record  *history.Recorder
	clients int
}

func newScenario(t *testing.T) *scenario {
	t.Helper()
	return &scenario{testCluster: newTestCluster(t, 3, nil), record: history.NewRecorder()}
}

// at returns a running node, for any i.
func (s *scenario) at(i int) *testNode {
	all := s.all()
	return all[i%len(all)]
}

// send retries a command until it gets a response.
func (s *scenario) send(at *testNode, c api.Command) api.Result {
	s.t.Helper()
	ctx, cancel := s.context()
	defer cancel()
	for {
		r, err := at.Do(ctx, c)
		if err == nil {
			return r
		}
		require.NoError(s.t, ctx.Err(), "at %s: %v", at.id, err)
		time.Sleep(time.Millisecond)
	}
}

// transferLeadership makes another node the leader.
func (s *scenario) transferLeadership() {
	s.t.Helper()
	s.lead(s.follower())
}

// judge checks the history with both the linearizability search and the witness.
func (s *scenario) judge() {
	s.t.Helper()
	h := s.record.History()
	r := jepsen.Check(h, testTimeout)
	if !assert.Equal(s.t, jepsen.Pass, r.Verdict, "the findings are %q", r.Findings) {
		for i := range h {
			s.t.Logf("%d: %s", h[i].ID, &h[i])
		}
	}
	assert.NotZero(s.t, r.Searched, "searched operations")
	assert.NotZero(s.t, r.Witnessed, "operations with a position")
}

// A scenarioClient has a session, and records its operations. It does not record duplicates of
// earlier commands: they must have no effect.
type scenarioClient struct {
	*testSession
	s       *scenario
	number  int
	renewal api.Seq       // of the last renewal
	sent    []api.Command // for resendAll
}

func (s *scenario) newClient(at *testNode, ttl time.Duration) *scenarioClient {
	s.t.Helper()
	s.clients++
	a := &scenarioClient{testSession: &testSession{w: s.testCluster}, s: s, number: s.clients}
	rand.Read(a.secret[:])
	op := a.call(at, history.Op{Kind: history.Open, TTL: int64(ttl)})
	r := a.send(at, api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: a.secret, TTL: api.Duration(ttl),
		Label: fmt.Sprint("client ", a.number),
	})
	a.id, op.Session = r.Session, uint64(r.Session)
	a.returned(op, r)
	return a
}

func (a *scenarioClient) send(at *testNode, c api.Command) api.Result {
	a.s.t.Helper()
	a.sent = append(a.sent, c)
	return a.s.send(at, c)
}

// resendAll simulates delayed duplicates: it resends all commands to every node, in reverse order.
func (a *scenarioClient) resendAll() {
	a.s.t.Helper()
	for _, c := range slices.Backward(a.sent) {
		for _, n := range a.s.all() {
			a.s.send(n, c)
		}
	}
}

func (a *scenarioClient) call(at *testNode, o history.Op) *history.Op {
	time.Sleep(time.Microsecond) // at the same virtual instant, it would overlap the one before
	o.Client, o.Node, o.Session = a.number, at.id, uint64(a.id)
	return a.s.record.Call(o)
}

func (a *scenarioClient) returned(o *history.Op, r api.Result) api.Result {
	a.s.t.Helper()
	if o.Kind == history.Acquire && r.Status == api.StatusOK {
		workload.SetGrant(o, r)
	}
	o.At = workload.Position(r)
	status, code := workload.Outcome(r.Status)
	known := []string{"", history.Busy, history.Timeout, history.NotHeld, history.NoSession, history.Abandoned}
	require.Contains(a.s.t, known, code, "%s: %+v", o.Kind, r)
	a.s.record.Return(o, status, code)
	return r
}

func (a *scenarioClient) numbered(c api.Command) api.Command { return a.sliding(a.next(c)) }

// beginAcquire records the call of an acquire, and returns its first response.
func (a *scenarioClient) beginAcquire(at *testNode, name string, wait api.Duration) (*history.Op, api.Result) {
	a.s.t.Helper()
	op := a.call(at, history.Op{
		Kind: history.Acquire, Owner: "o", Wait: int64(wait),
		Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}},
	})
	return op, a.send(at, a.numbered(api.Command{
		Op: api.OpAcquire, Wait: wait, Owner: "o", Specs: []api.LockSpec{backend.Exclusive(name)},
	}))
}

// try acquires without waiting, and stops the test unless the response has that status.
func (a *scenarioClient) try(at *testNode, name string, want api.Status) api.Result {
	a.s.t.Helper()
	r := a.returned(a.beginAcquire(at, name, 0))
	require.Equal(a.s.t, want, r.Status, "a try of %q", name)
	return r
}

// A queuedAcquire is a waiting acquire.
type queuedAcquire struct {
	by  *scenarioClient
	op  *history.Op
	seq api.Seq
}

// wait queues for a lock that another client holds.
func (a *scenarioClient) wait(at *testNode, name string) *queuedAcquire {
	a.s.t.Helper()
	op, r := a.beginAcquire(at, name, api.Forever)
	require.Equal(a.s.t, api.StatusQueued, r.Status, "an acquire of %q", name)
	op.Queued = workload.Position(r)
	return &queuedAcquire{by: a, op: op, seq: a.seq}
}

// awaitGrant attaches at a node and waits until the acquire is granted.
func (q *queuedAcquire) awaitGrant(at *testNode) api.Result {
	a := q.by
	a.s.t.Helper()
	ctx, cancel := a.s.context()
	defer cancel()
	a.renewal++
	events := a.attach(at, ctx, a.renewal)
	for {
		if o := a.s.next(events); o.Kind == api.OutcomeGranted && o.Key.Seq == q.seq {
			return a.returned(q.op, o.Result)
		}
	}
}

// abandon withdraws the acquire, and records that as the acquire's outcome.
func (q *queuedAcquire) abandon(at *testNode) {
	a := q.by
	a.s.t.Helper()
	c := a.numbered(api.Command{Op: api.OpAbandon, Target: q.seq})
	c.Mark = q.seq
	r := a.send(at, c)
	require.Equal(a.s.t, api.StatusOK, r.Status, "an abandon")
	r.Status, q.op.Queued = api.StatusAbandoned, nil
	a.returned(q.op, r)
}

func (a *scenarioClient) unlock(at *testNode, name string, g api.GrantID) {
	a.s.t.Helper()
	op := a.call(at, history.Op{
		Kind: history.Release, Grant: uint64(g), Wants: []history.LockSpec{{Name: name, Mode: history.Exclusive}},
	})
	r := a.returned(op, a.send(at, a.sliding(a.release(g))))
	require.Equal(a.s.t, api.StatusOK, r.Status, "a release of %q", name)
}

func (a *scenarioClient) renew(at *testNode) {
	a.s.t.Helper()
	a.renewal++
	op := a.call(at, history.Op{Kind: history.Renew})
	r := a.returned(op, a.send(at, api.Command{Op: api.OpRenew, Session: a.id, Seq: a.renewal}))
	require.Equal(a.s.t, api.StatusOK, r.Status, "a renewal")
}

func (a *scenarioClient) closeSession(at *testNode) {
	a.s.t.Helper()
	op := a.call(at, history.Op{Kind: history.Close})
	a.returned(op, a.send(at, a.numbered(api.Command{Op: api.OpClose})))
}

// inspect records the holders of a lock.
func (a *scenarioClient) inspect(at *testNode, name string) api.LockView {
	a.s.t.Helper()
	op := a.call(at, history.Op{Kind: history.Inspect, Name: name})
	v, err := at.Inspect(a.s.ctx(), backend.Query{Name: name})
	require.NoError(a.s.t, err)
	op.Holders = workload.Holders(v.Locks[0].Holders)
	op.At = &history.Position{Index: uint64(v.Index)}
	a.s.record.Return(op, history.OK, "")
	return v.Locks[0]
}
