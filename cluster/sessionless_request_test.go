package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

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
