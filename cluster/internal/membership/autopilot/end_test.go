package autopilot

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

func TestFloorExceedsEveryEndedCluster(t *testing.T) {
	for _, tokens := range [][]api.Token{{1, 9, 5}, {9, 5, 1}, {5, 1, 9}} {
		s := newNewcomer()
		for age, token := range tokens {
			s.End(member.Ending{Cluster: member.ClusterID{byte(1 + age)}, Token: token})
		}
		if got := s.Floor(); got != 9 {
			t.Errorf("after clusters with the tokens %v, the floor is %v, want 9", tokens, got)
		}
	}
}

// A replica of an ended cluster starts over, joins the winner, and restarts before the wait ends.
func TestRestartKeepsTheWait(t *testing.T) {
	ended := member.Ending{Cluster: oldest, Quiet: time.Minute}
	s := NewState(Config{
		Interval: time.Second, MinReplicas: 1,
		Resumed: true, Retired: member.Retirement{Ending: ended, Ended: true}, Awaited: ended,
	})
	require.Equal(t, time.Minute, s.Suspension().Until, "it would grant under the ended cluster's leases")
}

// soleVoter returns a world in which one replica grants locks.
func soleVoter(t *testing.T) (*world, *replica) {
	w := newWorld(0, func(string, ...any) {})
	w.startFleet(1)
	require.Empty(t, w.problems, "the replica grants no locks")
	require.False(t, w.pick().pilot.Suspended(), "the replica grants no locks")
	return w, w.pick()
}

// A failingNode cannot describe its cluster's end.
type failingNode struct{ Node }

func (failingNode) Ending(context.Context) (member.Ending, error) {
	return member.Ending{}, errInjected
}

//fault:ending-stays-set
func TestFailedEndResumes(t *testing.T) {
	_, r := soleVoter(t)
	r.pilot.node = failingNode{r.pilot.node}
	require.ErrorIs(t, r.pilot.end(t.Context()), errInjected)
	require.False(t, r.pilot.Suspended(), "the leader stays suspended")
}

func TestEndIsReported(t *testing.T) {
	w, r := soleVoter(t)
	w.terminate(r, leaveTimeout)
	w.run(3 * second)
	require.Nil(t, w.alarms, "want only a warning about the stored values")
	require.Contains(t, fmt.Sprint(w.warnings), "manual holds are gone", "want only a warning about the stored values")
}

// A request can be the first thing that a woken process sees.
//
//fault:thawed-voter-grants
//fault:grants-after-pause
func TestSoleVoterIsSuspendedByAPause(t *testing.T) {
	w, r := soleVoter(t)
	w.now += (deadAfter - 1) * second // after a longer pause, any leader is suspended
	require.True(t, r.pilot.Suspended(), "it grants before it has noticed the pause")
	w.run(second)
	require.True(t, r.pilot.Suspended(), "it grants before another cluster can have reached it")
	w.run(settleFor * second)
	require.False(t, r.pilot.Suspended(), "it does not resume")
}

// A host restarts after its replica has left, and forms a cluster. It knows that no holder is left
// only if it was the last replica of the latest cluster.
//
//fault:new-cluster-grants-at-once
//fault:earlier-end-counts-as-clean
func TestNewClusterWaitsForUnknownHolders(t *testing.T) {
	w := newWorld(0, func(string, ...any) {})
	w.config.BootstrapWait = time.Minute
	host := w.start()
	waits := func() bool {
		started, clusters := w.now, len(w.clusters)
		w.await("a grant", func() bool { return len(w.clusters) > clusters && w.clusters[clusters].grantedAt == w.now })
		return w.now-started >= time.Minute
	}
	leave := func() {
		w.terminate(host, leaveTimeout)
		w.run(leaveTimeout)
	}
	require.True(t, waits(), "the first cluster")
	leave()
	w.startAgain(host)
	require.False(t, waits(), "after a clean end")
	w.startFleet(1)
	leave()
	w.exit(w.pick())
	w.startAgain(host)
	require.True(t, waits(), "after a crash of the last replica")
	leave()
	w.startAgain(host)
	w.start()
	require.True(t, waits(), "next to a replica that might come from a later cluster")
	require.Empty(t, w.problems)
}
