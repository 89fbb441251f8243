package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// missAfter has followers of a leader campaign after this time without a heartbeat.
func (w *testCluster) missAfter(d time.Duration) {
	w.t.Helper()
	for _, c := range w.all() {
		config := c.raft.ReloadableConfig()
		config.HeartbeatTimeout, config.ElectionTimeout = d, d
		if err := c.raft.ReloadConfig(config); err != nil {
			w.t.Fatal(err)
		}
	}
}

// The process of the leader ends. Another node campaigns, though no heartbeat is missed yet.
func TestDeadLeaderIsReplacedAtOnce(t *testing.T) {
	w := newTestCluster(t, 5, longHeartbeat) // by which the times are measured that one leaves to the other
	for range 2 {
		w.missAfter(time.Hour)
		dead := w.leader()
		term, normal := dead.raft.CurrentTerm(), dead.cfg.HeartbeatTimeout
		dead.port.Close() // the end of a process closes all at once
		w.kill(dead)
		w.until("a candidate", func() bool {
			return slices.ContainsFunc(w.all(), func(c *testNode) bool { return c.raft.CurrentTerm() > term })
		})
		w.missAfter(normal) // on a busy machine, the first one may not win
		w.do(w.leader(), fsm.Command{Op: fsm.OpRead, Nonce: backend.NewNonce()})
	}
}

// Connections break, again and again, and the leader lives: it stays the leader.
func TestBrokenConnectionsDeposeNobody(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	leader, follower := w.leaderAndFollower()
	term := leader.raft.CurrentTerm()
	for range 20 {
		for _, c := range w.all() {
			c.gate.breakAll()
		}
		w.do(follower, fsm.Command{Op: fsm.OpRead, Nonce: backend.NewNonce()})
	}
	if now := leader.raft.CurrentTerm(); now != term {
		t.Errorf("term %d after %d", now, term)
	}
}

// A firewall refuses one follower's connections to the leader. The other follower still reaches the leader, so this one does not campaign.
func TestRefusedByAFirewall(t *testing.T) {
	w := newTestCluster(t, 3, longHeartbeat)
	l, follower := w.leaderAndFollower()
	if follower.members.ShouldCampaign(t.Context(), follower.leadership.Current()) {
		t.Error("a follower campaigns although another voter reaches the leader")
	}
	if err := errors.Join(l.Err(), follower.Err()); err != nil {
		t.Error(err)
	}
}
