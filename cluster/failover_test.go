package cluster

import (
	"errors"
	"log/slog"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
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

// followedLeader waits until all nodes follow one leader.
func (w *testCluster) followedLeader() (leader *testNode) {
	w.t.Helper()
	w.until("all nodes to follow the leader", func() bool {
		leader = w.leader()
		return !slices.ContainsFunc(w.all(), func(c *testNode) bool {
			return c.leadership.Current().ID != leader.id || c.raft.State() == raft.Candidate
		})
	})
	return leader
}

// The leader's process exits. Another node campaigns before any heartbeat is missed.
func TestDeadLeaderIsReplacedImmediately(t *testing.T) {
	bubble.Test(t, testDeadLeaderIsReplacedImmediately)
}

func testDeadLeaderIsReplacedImmediately(t *testing.T) {
	log := new(kit.LogBuffer)
	w := newTestCluster(t, 5, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	for range 2 {
		// The second round needs all three followers. A candidate that has lost the first round
		// cannot campaign again until its election times out.
		dead := w.followedLeader()
		w.missAfter(time.Hour)
		term, normal := dead.raft.CurrentTerm(), dead.cfg.HeartbeatTimeout
		dead.port.Close() // an exiting process closes all connections together
		w.kill(dead)
		w.until("a candidate", func() bool {
			return slices.ContainsFunc(w.all(), func(c *testNode) bool { return c.raft.CurrentTerm() > term })
		})
		w.missAfter(normal) // the first candidate might not win
		w.do(w.leader(), api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	}
	assert.Contains(t, log.String(), "symptom=exited")
}

// The leader accepts connections, but nothing arrives from it. Another node campaigns although
// Raft's own timeout never expires.
func TestSilentLeaderIsReplaced(t *testing.T) { bubble.Test(t, testSilentLeaderIsReplaced) }

func testSilentLeaderIsReplaced(t *testing.T) {
	for _, voters := range []int{3, 5} {
		w := newTestCluster(t, voters, nil)
		old := w.followedLeader()
		w.missAfter(time.Hour)
		term := old.raft.CurrentTerm()
		w.partition(old)
		w.until("a candidate", func() bool {
			return slices.ContainsFunc(w.others(old), func(c *testNode) bool { return c.raft.CurrentTerm() > term })
		})
		w.missAfter(old.cfg.HeartbeatTimeout) // the first candidate might not win
		w.successorOf(old)
	}
}

// The first candidate's vote requests are delayed. The next node must still count it, and leave it
// its slot. In hashicorp/raft 1.7.3, a node that loses such a race remains a candidate until its
// election times out, and cannot campaign if the new leader exits too.
func TestCandidateConfirmsLeaderExit(t *testing.T) {
	bubble.Test(t, testCandidateConfirmsLeaderExit)
}

func testCandidateConfirmsLeaderExit(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	dead := w.leader()
	others, server := w.others(dead), dead.members.Self().Server()
	w.missAfter(time.Hour)
	w.blockStreams(transport.KindRaft, true)
	w.kill(dead)
	var candidate *testNode
	w.until("a candidate", func() bool {
		for _, candidate = range others {
			if candidate.leadership.Current().ID == "" {
				return true
			}
			candidate.streamWatch.Lost(server) // its streams ended before the exit
		}
		return false
	})
	reply := candidate.members.ConfirmLeaderDown(peers.Request{})
	if reply.Refusal.Reason != "" || reply.Check.Index == 0 {
		t.Errorf("the candidate responds %+v, want a confirmation with its last index", reply)
	}
}

// A partitioned node times out and becomes a candidate. If it confirmed an exit, one follower
// behind a firewall could depose a leader that still has a quorum.
func TestPartitionedCandidateConfirmsNoExit(t *testing.T) {
	bubble.Test(t, testPartitionedCandidateConfirmsNoExit)
}

func testPartitionedCandidateConfirmsNoExit(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	follower := w.follower()
	w.partition(follower)
	w.until("it to time out", func() bool {
		return follower.raft.State() == raft.Candidate && follower.leadership.Current().ID == ""
	})
	if reply := follower.members.ConfirmLeaderDown(peers.Request{}); reply.Refusal.Reason == "" {
		t.Errorf("it responds %+v, want a refusal", reply)
	}
}

// A live leader keeps its leadership while connections break repeatedly: no follower takes that for
// an exit.
func TestBrokenConnectionsKeepTheLeader(t *testing.T) {
	bubble.Test(t, testBrokenConnectionsKeepTheLeader)
}

func testBrokenConnectionsKeepTheLeader(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	term := leader.raft.CurrentTerm()
	for range 20 {
		for _, c := range w.all() {
			c.listener.breakAll()
		}
		w.do(follower, api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	}
	assert.Equal(t, term, leader.raft.CurrentTerm())
}

// A firewall refuses one follower's connections to the leader. The other follower still reaches the
// leader, so this one does not campaign.
func TestRefusedByAFirewall(t *testing.T) { bubble.Test(t, testRefusedByAFirewall) }

func testRefusedByAFirewall(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	l, follower := w.leaderAndFollower()
	if follower.members.AwaitSlot(t.Context(), follower.leadership.Current(), membership.Exited) != nil {
		t.Error("a follower campaigns although another voter reaches the leader")
	}
	assert.NoError(t, errors.Join(l.Err(), follower.Err()))
}

// Other nodes see an exit while Abort still waits for the node's goroutines.
func TestAbortClosesThePortFirst(t *testing.T) { bubble.Test(t, testAbortClosesThePortFirst) }

func testAbortClosesThePortFirst(t *testing.T) {
	n := openEmpty(t, Config{})
	n.background.Go(func() {
		<-n.Done()
		_, err := n.port.Network().Dial(t.Context(), n.address)
		assert.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
	require.NoError(t, n.Abort())
}
