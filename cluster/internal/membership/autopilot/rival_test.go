package autopilot

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
)

// meet lets a leader hear from another cluster's leader, which has that many replicas.
func (s *State) meet(cluster member.ClusterID, replicas int, predecessors ...string) (step planner.Step) {
	s.Receive(Report{
		Ref: ref("rival"), Address: "rival", Cluster: cluster, Roster: &Roster{Spares: replicas, Predecessors: predecessors},
	})
	step, _ = s.Plan()
	return step
}

var oldest, youngest = member.ClusterID{0, 1}, member.ClusterID{255}

func TestOlderClusterDecides(t *testing.T) {
	s := newLeader(Config{}, "a")
	require.True(t, s.meet(youngest, 2).Action == End, "the smaller cluster does not end")

	s = newLeader(Config{}, "a")
	require.True(t, s.meet(youngest, 1).Action != End, "the older of two equal clusters ends")
	loser, due := s.Verdict()
	require.True(t, due && loser == youngest, "the verdict is not to be committed")
	require.True(t, s.Report().Roster.Predecessors == nil, "the verdict is reported before it is committed")
	require.True(t, s.meet(youngest, 9).Action != End, "the leader changes its verdict")
}

func TestYoungerClusterAwaitsTheVerdict(t *testing.T) {
	s := newLeader(Config{}, "a")
	require.True(t, s.meet(oldest, 9).Action != End, "the younger cluster decides")
	require.True(t, s.meet(oldest, 1, s.cluster.String()).Action == End, "it ignores the verdict")
}

// The other cluster might be ending already.
//
//fault:verdict-is-forgotten
func TestNextLeaderKeepsTheVerdict(t *testing.T) {
	s := newLeader(Config{}, "a")
	s.facts.Predecessors = []string{youngest.String()}
	require.True(t, s.meet(youngest, 9).Action != End, "both clusters end")
}

// The winner must have stopped granting when the loser ends.
//
//fault:new-leader-yields
func TestNewLeaderWaitsToBeHeardOf(t *testing.T) {
	s := newLeader(Config{}, "a")
	s.term.began = s.now
	require.True(t, s.meet(oldest, 1, s.cluster.String()).Action != End, "it ends before the winner knows of its term")
}
