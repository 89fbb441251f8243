package autopilot

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
)

// meet lets a leader hear from another cluster's leader, which has that many replicas.
func (s *State) meet(cluster member.ClusterID, replicas int, predecessors ...string) (step planner.Step) {
	s.Receive(ReplicaReport{
		Ref: ref("rival"), Address: "rival", Cluster: cluster, Roster: &Roster{Spares: replicas, Predecessors: predecessors},
	})
	step, _ = s.Plan()
	return step
}

var oldest, youngest = member.ClusterID{0, 1}, member.ClusterID{255}

func TestOlderClusterDecides(t *testing.T) {
	s := newLeader(Config{}, "a")
	require.Equal(t, End, s.meet(youngest, 2).Action, "the smaller cluster does not end")

	s = newLeader(Config{}, "a")
	require.NotEqual(t, End, s.meet(youngest, 1).Action, "the older of two equal clusters ends")
	loser, due := s.Verdict()
	require.True(t, due, "the verdict is not to be committed")
	require.Equal(t, youngest, loser, "the verdict is not to be committed")
	require.Nil(t, s.Report().Roster.Predecessors, "the verdict is reported before it is committed")
	require.NotEqual(t, End, s.meet(youngest, 9).Action, "the leader changes its verdict")
}

func TestStatusNamesTheRival(t *testing.T) {
	w, r := soleVoter(t)
	for range 2 {
		r.pilot.state.meet(oldest, 1)
		require.Equal(t, &member.Rival{Cluster: oldest, ID: "rival", Address: "rival"}, r.pilot.Status().Rival)
		w.run(2 * freshFor * second)
		require.Nil(t, r.pilot.Status().Rival)
	}
}

func TestYoungerClusterAwaitsTheVerdict(t *testing.T) {
	s := newLeader(Config{}, "a")
	require.NotEqual(t, End, s.meet(oldest, 9).Action, "the younger cluster decides")
	require.Equal(t, End, s.meet(oldest, 1, s.cluster.String()).Action, "it ignores the verdict")
}

// The other cluster might be ending already.
//
//fault:verdict-is-forgotten
func TestNextLeaderKeepsTheVerdict(t *testing.T) {
	s := newLeader(Config{}, "a")
	s.facts.Predecessors = []string{youngest.String()}
	require.NotEqual(t, End, s.meet(youngest, 9).Action, "both clusters end")
}

// The winner must have stopped granting when the loser ends.
//
//fault:new-leader-yields
func TestNewLeaderWaitsToBeHeardOf(t *testing.T) {
	s := newLeader(Config{}, "a")
	s.term.began = s.now
	require.NotEqual(t, End, s.meet(oldest, 1, s.cluster.String()).Action,
		"it ends before the winner knows of its term")
}
