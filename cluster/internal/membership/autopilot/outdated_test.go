package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
)

// The two builds of these tests. The outdated one does not know that it is.
var outdatedBuild, currentBuild = Config{Level: older}, Config{Level: newer + 1, OldestLevel: newer}

// meet starts a leader, a, and lets it meet a newcomer.
func meet(leaderBuild, newcomerBuild Config) (leader, newcomer *State, steps []planner.Step) {
	leader = newLeader(leaderBuild, "a")
	leader.facts.Level = older
	newcomer, steps = leader.admit(newcomerBuild)
	return leader, newcomer, steps
}

// admit lets this leader and a newcomer, b, call each other for a minute. It returns the steps that
// the leader has planned.
func (s *State) admit(build Config) (newcomer *State, steps []planner.Step) {
	build.Self, build.Address, build.Interval = ref("b"), "b", time.Second
	newcomer = NewState(build)
	call := func(from, to *State) {
		r := from.ReportFor(from.levelAt(to.Address))
		r.Dialed = to.Address
		to.Receive(r)
		from.ReceiveReply(to.Address, from.now, to.ReportFor(r.Level))
	}
	for range 60 {
		s.pass(time.Second, "a", "b")
		newcomer.pass(time.Second, "a", "b")
		call(s, newcomer)
		call(newcomer, s)
		if step, due := s.Plan(); due {
			steps = append(steps, step)
		}
	}
	return newcomer, steps
}

//fault:builds-stay-outdated
func TestOutdatedReplicaIsUpgradedAtItsAddress(t *testing.T) {
	leader, _, _ := meet(currentBuild, outdatedBuild)
	upgraded, steps := leader.admit(currentBuild)
	assert.Empty(t, upgraded.Unready())
	assert.NotEmpty(t, steps, "the leader does not add it")
}

//fault:outdated-leader-is-joined
//fault:outdated-replica-is-not-told
func TestBuildsTwoReleasesApartStallADeployment(t *testing.T) {
	_, newcomer, steps := meet(currentBuild, currentBuild)
	require.Empty(t, newcomer.Unready(), "the same build")
	require.NotEmpty(t, steps, "the same build")

	for name, c := range map[string]struct {
		leader, newcomer Config
		why              string
	}{
		"an upgrade": {outdatedBuild, currentBuild, "upgrade one release at a time"},
		"a rollback": {currentBuild, outdatedBuild, "deploy the leader's build"},
	} {
		leader, newcomer, steps := meet(c.leader, c.newcomer)
		assert.Contains(t, newcomer.Unready(), c.why, name)
		assert.Empty(t, steps, "%s: the leader tries to add the newcomer", name)
		assert.Empty(t, leader.successors(), "%s: the last voter would exit without ending its cluster", name)

		newcomer.pass(time.Hour, "b") // the leader can leave discovery long before it exits
		_, forms := newcomer.MayForm()
		assert.False(t, forms, "%s: a second cluster", name)
		assert.NotEmpty(t, newcomer.Cluster(), name)
	}
}
