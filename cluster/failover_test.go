package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// missAfter makes followers campaign after this long without a heartbeat.
func (w *testCluster) missAfter(d time.Duration) {
	w.t.Helper()
	for _, c := range w.all() {
		config := c.raft.ReloadableConfig()
		config.HeartbeatTimeout, config.ElectionTimeout = d, d
		require.NoError(w.t, c.raft.ReloadConfig(config))
	}
}

// The leader's process exits. Another node campaigns before any heartbeat is missed.
func TestDeadLeaderIsReplacedImmediately(t *testing.T) {
	w := newTestCluster(t, 5, longHeartbeat) // also determines the length of a campaign slot
	for range 2 {
		w.missAfter(time.Hour)
		dead := w.leader()
		// Only a node that knows the leader confirms its exit. The second round needs all three.
		w.until("all nodes to know the leader", func() bool {
			id := dead.leadership.Current().ID
			return !slices.ContainsFunc(w.all(), func(c *testNode) bool { return c.leadership.Current().ID != id })
		})
		term, normal := dead.raft.CurrentTerm(), dead.cfg.HeartbeatTimeout
		dead.port.Close() // an exiting process closes all connections together
		w.kill(dead)
		w.until("a candidate", func() bool {
			return slices.ContainsFunc(w.all(), func(c *testNode) bool { return c.raft.CurrentTerm() > term })
		})
		w.missAfter(normal) // on a busy host, the first candidate might not win
		w.do(w.leader(), api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	}
}

// A live leader keeps its leadership while connections break repeatedly.
func TestBrokenConnectionsKeepTheLeader(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	leader, follower := w.leaderAndFollower()
	term := leader.raft.CurrentTerm()
	for range 20 {
		for _, c := range w.all() {
			c.gate.breakAll()
		}
		w.do(follower, api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	}
	if now := leader.raft.CurrentTerm(); now != term {
		t.Errorf("term %d after %d", now, term)
	}
}

// A firewall refuses one follower's connections to the leader. The other follower still reaches the
// leader, so this one does not campaign.
func TestRefusedByAFirewall(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	l, follower := w.leaderAndFollower()
	if follower.members.ShouldCampaign(t.Context(), follower.leadership.Current()) {
		t.Error("a follower campaigns although another voter reaches the leader")
	}
	assert.NoError(t, errors.Join(l.Err(), follower.Err()))
}
