package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/bubble"
)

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
