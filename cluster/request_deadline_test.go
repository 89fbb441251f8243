package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// A request's age is never underestimated, whatever the node learns before it has drained its
// sockets.
func TestRequestDeadlines(t *testing.T) {
	const s = api.Instant(api.Second)
	var (
		a    requestDeadlines
		told api.Instant
	)
	for i, step := range []struct {
		now    time.Duration
		learns api.Instant // the machine time that the leader reports
		looks  bool
		want   api.Instant
	}{
		{now: 0, want: 0}, // it has just started
		{now: 1, looks: true, want: 0},
		{now: 200 * time.Millisecond, learns: 10 * s, looks: true, want: (10 * s).Add(requestTTL)},
		{now: 400 * time.Millisecond, looks: true, want: (10 * s).Add(requestTTL)},
		// The node was paused.
		{now: 5 * time.Second, want: tooOld},
		{now: 5 * time.Second, learns: 15 * s, want: tooOld},
		{now: 5 * time.Second, looks: true, want: tooOld},
		{now: 5500 * time.Millisecond, looks: true, want: tooOld}, // still reading the backlog
		{now: 5*time.Second + backlogTime, looks: true, want: (15 * s).Add(requestTTL)},
		// It was partitioned, or its VM was suspended without any clock noticing.
		{now: 6300 * time.Millisecond, learns: 99 * s, want: (15 * s).Add(requestTTL)},
		{now: 6400 * time.Millisecond, looks: true, want: (15 * s).Add(requestTTL)},
		{now: 6600 * time.Millisecond, looks: true, want: (99 * s).Add(requestTTL)},
	} {
		told = max(told, step.learns)
		if step.looks {
			a.sample(step.now, told)
		}
		if got := a.expiry(step.now); got != step.want {
			t.Errorf("step %d: %d, want %d", i, got, step.want)
		}
	}
}

// The new leader has no reading from the previous one, and resumes from the last entry. By its
// clock, a request must not stay valid for an hour.
func TestRequestDeadlinesWhenTimeGoesBack(t *testing.T) {
	const old, next = api.Instant(api.Hour), api.Instant(api.Second)
	var a requestDeadlines
	for i, told := range []api.Instant{old, old, next, next} {
		a.sample(time.Duration(i+1)*settleTime, told)
		if got := a.expiry(time.Duration(i+1) * settleTime); got != told.Add(requestTTL) {
			t.Errorf("look %d: %d, told %d", i, got, told)
		}
	}
}

// The leader fails while the cluster is idle. The next leader resumes from the last reported time,
// not from the last entry's.
func TestTimeAdvancesInAnIdleCluster(t *testing.T) {
	bubble.Test(t, testTimeAdvancesInAnIdleCluster)
}

func testTimeAdvancesInAnIdleCluster(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader := w.leader()
	heard := api.Instant(0)
	w.until("both others to hear of a time after the last entry", func() bool {
		heard = leader.machine.Facts().Now.Add(api.Second)
		return !slices.ContainsFunc(w.all(), func(n *testNode) bool { return n.lastReading().Time < heard })
	})
	w.kill(leader)
	next := w.leader()
	w.grants(next)
	if now := next.machine.Facts().Now; now < heard {
		t.Errorf("its time is %d, before %d", now, heard)
	}
}

// A node is paused right after starting, before it knows the time.
func TestRequestDeadlinesOfANewNode(t *testing.T) {
	var a requestDeadlines
	a.sample(1, 0)
	a.sample(5*time.Second, 0)
	a.sample(5*time.Second+settleTime, 0)
	if got := a.expiry(5*time.Second + settleTime); got != tooOld {
		t.Errorf("what it reads then is executed until %d", got)
	}
}

// A node that has run for longer than its samples reach keeps the latest ones.
func TestTokenSamplesWrapAround(t *testing.T) {
	var a requestDeadlines
	const last = 3 * tokenSamplesMax
	for i := range last + 1 {
		a.sampleToken(api.Token(i), time.Duration(i)*settleTime)
	}
	const oldest = last - tokenSamplesMax + 1
	require.Len(t, a.tokens, tokenSamplesMax, "the samples are not bounded")
	require.EqualValues(t, oldest, a.lastTokenAt(oldest*settleTime), "a recent sample is missing")
	require.Zero(t, a.lastTokenAt(oldest*settleTime-1), "a token counts as older than it is")
}

// agentAt returns an agent whose session is open.
func (w *testCluster) agentAt(at *testNode) *agent.Agent {
	a, err := agent.New(at.internal(), agent.Options{TTL: time.Hour})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = a.Close(w.ctx()) })
	_, err = a.Acquire(w.ctx(), sessionless("first", 0))
	require.NoError(w.t, err)
	return a
}

func sessionless(name string, wait time.Duration) agent.Request {
	return agent.Request{Specs: []api.LockSpec{backend.Exclusive(name)}, MaxHold: time.Hour, Wait: wait}
}

// An acquire with an idempotency key continues without its client only if it reached a leader.
func TestKeyedAcquireEndsWithItsCaller(t *testing.T) {
	bubble.Test(t, testKeyedAcquireEndsWithItsCaller)
}

func testKeyedAcquireEndsWithItsCaller(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	a := w.agentAt(follower)
	w.blockStreams(transport.KindForward, true)
	w.until("the route to be lost", func() bool { return follower.pending.Route() == nil })
	keyed := sessionless("n", 0)
	keyed.Key = backend.NewNonce()
	ctx, cancel := context.WithTimeout(w.ctx(), 100*time.Millisecond)
	defer cancel()
	_, _ = a.Acquire(ctx, keyed)
	w.blockStreams(transport.KindForward, false)
	if r, err := a.Acquire(w.ctx(), sessionless("n", 0)); r.Status != api.StatusOK {
		t.Errorf("the next acquire got %v, %v; want StatusOK", r.Status, err)
	}
}

// A node that was paused does not take the tokens that it learns afterwards for older ones.
func TestLastTokenAt(t *testing.T) {
	var a requestDeadlines
	a.sampleToken(10, time.Second)
	a.sampleToken(20, 9*time.Second)
	for at, want := range map[time.Duration]api.Token{0: 0, time.Second: 10, 8 * time.Second: 10, time.Minute: 20} {
		if got := a.lastTokenAt(at); got != want {
			t.Errorf("at %v: %d, want %d", at, got, want)
		}
	}
}

func TestNodeSamplesTokens(t *testing.T) { bubble.Test(t, testNodeSamplesTokens) }

func testNodeSamplesTokens(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n, before := w.leader().internal(), time.Now()
	token := w.grant("x").Token
	w.until("the token to be sampled", func() bool { return n.LastTokenAt(time.Now()) == token })
	require.Less(t, n.LastTokenAt(before), token, "the token counts as issued before its grant")
}
