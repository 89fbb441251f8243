package cluster

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// openEmpty starts a node that belongs to no cluster.
func openEmpty(t *testing.T, c Config) *Node {
	t.Helper()
	c.ID, c.DataDir = "empty", t.TempDir()
	c.Listen = "127.0.0.1:0"
	c.Wiring.Network, c.Wiring.Clock = newTestHost(), bubble.Clock
	n, err := Open(c)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Abort()) })
	return n
}

// wantAllSet fails the test if a struct has a zero field other than the optional ones.
func wantAllSet(t *testing.T, value any, optional ...string) {
	t.Helper()
	for field, v := range reflect.ValueOf(value).Fields() {
		if v.IsZero() && !slices.Contains(optional, field.Name) {
			t.Errorf("%T.%s is not set", value, field.Name)
		}
	}
}

// Most options of a node's components can be omitted, which silently disables a feature.
func TestConfigReachesEveryComponent(t *testing.T) {
	bubble.Test(t, testConfigReachesEveryComponent)
}

func testConfigReachesEveryComponent(t *testing.T) {
	n := openEmpty(t, Config{
		Join: []string{"127.0.0.1:2"}, Moved: true, ClusterKey: make([]byte, 16),
		BootstrapExpect: 1, BootstrapAlone: true, AwaitBackup: true, HeartbeatTimeout: time.Minute,
		SnapshotBytes: 1 << 20, SnapshotInterval: 2 * time.Hour, TrailingLogs: 77,
		Logger: slog.New(slog.DiscardHandler),
	})
	wantAllSet(t, n.peers.Options, "Credentials")
	for _, options := range []any{
		n.machine.Options, n.members.Options, n.link.Options, n.server.ServerOptions,
		n.driver.Hooks,
	} {
		wantAllSet(t, options)
	}
	wantAllSet(t, n.raftOptions(), "NoElections") // only for a default directory that has moved
	wantAllSet(t, n.driver.Options, "Passive")    // only with Voters
	wantAllSet(t, n.newProposer().Options, "InboxBytes")
	assert.EqualValues(t, 1<<20, n.machine.SnapshotBytes, "snapshot bytes")
	assert.Equal(t, 2*time.Hour, n.raftOptions().SnapshotInterval, "snapshot interval")
	assert.EqualValues(t, 77, n.raftOptions().TrailingLogs, "trailing logs")

	ofTransport := reflect.ValueOf(n.raftTransport).Elem().FieldByName("layer").Elem().FieldByName("Options")
	for field, v := range ofTransport.Fields() {
		require.False(t, v.IsZero(), "the transport lacks "+field.Name)
	}
	assert.Equal(t, 4*time.Minute, time.Duration(ofTransport.FieldByName("Timeout").Int()),
		"the timeout of a Raft call")
	assert.Equal(t, 10*time.Minute, time.Duration(ofTransport.FieldByName("VoteTimeout").Int()),
		"the timeout of a vote")
}

func TestClusterHasEveryCapability(t *testing.T) {
	wantAllSet(t, new(Node).Capabilities(), "Caveat")
}

// A failedProposal is what Raft returns for an entry that it has not committed.
type failedProposal struct {
	raft.ApplyFuture
	err error
}

func (f failedProposal) Error() error { return f.err }

// The proposer retries only the entries that are marked as refused.
func TestRefusedProposalsAreMarkedAndCounted(t *testing.T) {
	bubble.Test(t, testRefusedProposalsAreMarkedAndCounted)
}

func testRefusedProposalsAreMarkedAndCounted(t *testing.T) {
	n := openEmpty(t, Config{})
	for cause, refused := range map[error]bool{raft.ErrEnqueueTimeout: true, raft.ErrLeadershipLost: false} {
		_, err := n.committed(time.Now(), failedProposal{err: cause})
		assert.ErrorIs(t, err, cause)
		assert.Equal(t, refused, errors.Is(err, leader.ErrRefused), cause.Error())
	}
	assert.EqualValues(t, 1, n.internal().Metrics().ProposalsRefused, "refused proposals")
}

func TestWriteTimeIsReported(t *testing.T) { bubble.Test(t, testWriteTimeIsReported) }

func testWriteTimeIsReported(t *testing.T) {
	n := openEmpty(t, Config{})
	for range latenciesMeasured {
		n.observeWrite(time.Millisecond)
	}
	assert.Equal(t, time.Millisecond, n.internal().Metrics().WriteTime, "the metric")
	assert.Equal(t, time.Millisecond, n.condition().WriteTime, "the condition")
}

// longestHeartbeat keeps Raft from starting an election by itself for at least a minute.
func longestHeartbeat(c *Config) { c.HeartbeatTimeout = heartbeatTimeoutMax }

func TestLoneVoterCampaignsImmediately(t *testing.T) {
	bubble.Test(t, testLoneVoterCampaignsImmediately)
}

func testLoneVoterCampaignsImmediately(t *testing.T) {
	start := time.Now()
	w := newTestCluster(t, 1, func(c *Config) {
		longestHeartbeat(c)
		start = time.Now()
	})
	c := w.all()[0]
	require.Less(t, time.Since(start), heartbeatTimeoutMax, "a new node has waited for a leader")
	term := c.raft.CurrentTerm()
	w.kill(c)
	w.restart(c)
	w.ready(c)
	require.Less(t, time.Since(start), heartbeatTimeoutMax, "a restarted node has waited for a leader")
	c.members.CampaignIfAlone() // must not depose a leader
	require.NoError(t, c.raft.Barrier(0).Error())
	assert.Equal(t, term+1, c.raft.CurrentTerm(), "term after one restart")
}

// The directory might be a copy from before the cluster grew.
//
//fault:old-copy-campaigns
func TestRestartedVoterWithPeersWaitsForALeader(t *testing.T) {
	t.Parallel()
	for name, addPeers := range map[string]func(*Config){
		"Join": func(c *Config) { c.Join = append(c.Join, "127.0.0.1:2") },
		"Discover": func(c *Config) {
			c.Voters, c.Join = 3, nil
			c.Discover = func(context.Context) ([]string, error) { return []string{"127.0.0.1:2"}, nil }
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			w := newTestCluster(t, 1, nil)
			c := w.all()[0]
			w.kill(c)
			w.tune = func(c *Config) {
				longestHeartbeat(c)
				addPeers(c)
			}
			w.restart(c)
			c.resumeAlone() // returns once Raft has received any request to campaign
			require.ErrorIs(t, c.raft.VerifyLeader().Error(), raft.ErrNotLeader)
			assert.Equal(t, raft.Follower, c.raft.State(), "state")
		})
	}
}

func TestRestartedMemberWaitsForALeader(t *testing.T) {
	bubble.Test(t, testRestartedMemberWaitsForALeader)
}

func testRestartedMemberWaitsForALeader(t *testing.T) {
	w := newTestCluster(t, 2, nil)
	c := w.leader()
	w.until("two voters", func() bool { return !c.members.OnlyVoter() })
	w.close()
	w.tune = func(c *Config) {
		longestHeartbeat(c)
		c.Join, c.BootstrapExpect = nil, 0
	}
	w.restart(c)
	c.resumeAlone()
	require.ErrorIs(t, c.raft.VerifyLeader().Error(), raft.ErrNotLeader)
	assert.Equal(t, raft.Follower, c.raft.State(), "state")
}
