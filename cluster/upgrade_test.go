package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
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
