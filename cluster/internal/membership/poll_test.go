package membership

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
)

func TestCanceledPollIsNoQuorumLoss(t *testing.T) {
	m := newTestManager(t, "-A C")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	m.CheckRemoved(ctx)
	if why := m.NoLeaderReason(); why != "" {
		t.Errorf("got %v; want none", why)
	}
}

// A node that removes itself stops only after it has responded, and then without another prompt.
func TestDeferredExit(t *testing.T) {
	m := newTestManager(t, "A C")
	stopped := false
	m.Peers.Fail = func(error) { stopped = true }
	m.script(func(string, peers.Request) peers.Reply {
		return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedRemoved}}
	})
	m.DeferExit()
	m.CheckRemoved(t.Context())
	require.False(t, stopped, "it stopped before it responded")

	alone := newTestManager(t, "C")
	var polled atomic.Bool
	alone.Hints = func() []string {
		polled.Store(true)
		return nil
	}
	alone.inBubble(t, time.Second, func(ctx context.Context, m *Manager) {
		m.DeferExit()()
		<-ctx.Done()
	})
	require.True(t, polled.Load(), "it never asks whether it was removed")
}

func TestFollowersReplyDoesNotHideARemoval(t *testing.T) {
	var poll memberPoll
	poll.add(peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedRemoved}})
	poll.add(peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedNotLeader}})
	require.True(t, poll.removed, "the leader's reply is forgotten")
}

// A removed node keeps polling, but a joining one must not start.
func TestWasMember(t *testing.T) {
	m := newTestManager(t, "C")
	for i, r := range []*raft.Raft{nil, m.Raft(), nil} {
		m.SetRaft(r)
		if got := m.wasMember(); got != (i > 0) {
			t.Errorf("configuration %d: %t", i, got)
		}
	}
}
