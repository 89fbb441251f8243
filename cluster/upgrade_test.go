package cluster

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A node that responds at an absent member's address says nothing about that member's build.
func TestAnotherNodeDoesNotRespondForAMember(t *testing.T) {
	bubble.Test(t, testAnotherNodeDoesNotRespondForAMember)
}

func testAnotherNodeDoesNotRespondForAMember(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a, other := w.leader(), openEmpty(t, Config{ClusterKey: w.key})
	absent := member.ServerAddress{
		Ref: member.Ref{ID: "absent", Instance: member.Instance{Hi: 1}}, Address: other.address,
	}
	require.NoError(t, a.raft.AddNonvoter(absent.Server(), absent.Raft(), 0, 0).Error())
	u, err := a.Finalize(w.ctx(), false)
	assert.ErrorIs(t, err, backend.ErrRefused)
	assert.Equal(t, []admin.NodeLevel{{ID: "a", Latest: api.LevelLatest}, {ID: "absent"}}, u.Nodes, "levels")
	assert.Equal(t, admin.NodeHealth{ID: "absent"}, a.internal().MembersHealth(w.ctx())[1], "health")
	assert.Equal(t, 1, a.Metrics().Voters, "voters")
	assert.Equal(t, []string{"a"}, a.voterIDs(), "who decides a mismatch")
}

// A node from before the previous release gets no entries, even at a level that it supports. It
// keeps running: otherwise the first node of an upgrade that skips a release would stop the others.
//
//fault:skipped-release-admitted
func TestOutdatedBuildIsRefused(t *testing.T) { bubble.Test(t, testOutdatedBuildIsRefused) }

func testOutdatedBuildIsRefused(t *testing.T) {
	w := newAwaitingCluster(t, 3) // only such a cluster starts at the first level
	var saved bytes.Buffer
	origin := backup.Origin{ClusterID: strings.Repeat("1", 32), SavedAt: time.Now()}
	require.NoError(t, backup.Write(&saved, origin, fsm.NewAt(api.LevelFirst).View()))
	_, err := w.nodes["a"].RestoreSnapshot(w.ctx(), &saved, admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	require.Equal(t, api.LevelFirst, w.leader().machine.Level())

	var log kit.LogBuffer
	w.tune = func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }
	c := w.nodes["c"]
	w.kill(c)
	w.knows = api.LevelReleased - 1
	w.restart(c)
	w.grant("x")
	time.Sleep(time.Minute)
	require.Error(t, c.Health(), "it has joined")
	require.NoError(t, c.Err(), "it has stopped")
	assert.Contains(t, log.String(), member.AdviceUpgrade)

	w.kill(c)
	w.knows = api.LevelReleased
	w.restart(c)
	w.ready(c)
}
