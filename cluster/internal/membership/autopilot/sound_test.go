package autopilot

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
)

func ref(id string) member.Ref { return member.Ref{ID: id, Instance: member.Instance{Lo: 1}} }

// newLeader returns the state of voter a, which has led the voters for a minute, and which
// discovery lists with the others. Each replica's address is its ID.
func newLeader(c Config, voters ...string) *State {
	c.Self, c.Address, c.Interval, c.Goal, c.MinReplicas = ref("a"), "a", time.Second, Goal{Voters: 3, Standbys: 2}, 1
	s := NewState(c)
	facts := Facts{Cluster: member.NewClusterID(time.Now()), Leads: true, Leader: "a"}
	for _, id := range voters {
		facts.Members = append(facts.Members,
			Replica{Ref: ref(id), Address: id, Voter: true, Alive: true, CaughtUp: true, Leader: id == "a"})
	}
	s.Update(facts)
	s.pass(time.Minute, voters...)
	return s
}

// pass lets time pass in which discovery lists these addresses.
func (s *State) pass(d time.Duration, listed ...string) {
	answer := make(map[string]Ownership)
	for _, address := range listed {
		answer[address] = Foreign
	}
	for end := s.now + d; s.now < end; {
		s.Advance(s.now + s.Interval)
		s.Listed(s.now, answer, nil)
		s.Update(s.facts)
	}
}

// reportOf returns the report of a sound replica that has run for an hour.
func (s *State) reportOf(id string) ReplicaReport {
	return ReplicaReport{
		Ref: ref(id), Address: id, Uptime: time.Hour, Cluster: s.cluster, Member: s.inConfiguration(ref(id)), Reached: true,
	}
}

//fault:full-voter-is-sound
func TestFullVoterIsNotCountedOn(t *testing.T) {
	s := newLeader(Config{}, "a", "b", "c")
	full := s.reportOf("b")
	full.Full = true
	for range deadAfter + 2 {
		s.pass(time.Second, "a", "b", "c")
		s.Receive(full)
		s.Receive(s.reportOf("c"))
	}
	step, due := s.Plan()
	require.False(t, due, "without a successor, the planner takes a step: "+step.String())
	require.Zero(t, s.Attached().Tolerates(), "the fleet claims to tolerate a failure")
	require.Contains(t, s.Attached().Problems, "replica b cannot take a vote: its disk is full",
		"the full disk is not among the problems")
}

// The leader calls a newcomer before it counts on it, and does not end the cluster meanwhile.
//
//fault:unreached-replica-is-sound
//fault:last-copy-is-given-up
func TestLastVoterWaitsForUnreachedReplica(t *testing.T) {
	s := newLeader(Config{}, "a")
	newcomer := s.reportOf("b")
	newcomer.Reached = false
	s.Receive(newcomer)
	s.Leave(0)
	s.Advance(s.now)
	step, due := s.Plan()
	require.False(t, due, "the last voter takes a step: "+step.String())
	require.Contains(t, s.Calls(rand.IntN), "b", "the leader does not call the newcomer")

	s.Receive(s.reportOf("b"))
	step, _ = s.Plan()
	require.Equal(t, planner.Join, step.Action, "want a join, got "+step.String())
}

// A replica whose build could never apply the log is no reason to keep the cluster.
func TestLastVoterEndsNextToAnOldBuild(t *testing.T) {
	s := newLeader(Config{Level: 2}, "a")
	s.facts.Level = 2
	s.Receive(s.reportOf("b"))
	s.Leave(0)
	s.Advance(s.now)
	step, due := s.Plan()
	require.True(t, due, "want the end, got "+step.String())
	require.Equal(t, End, step.Action, "want the end, got "+step.String())
}

func TestLeaderComparesReportsWithDiscovery(t *testing.T) {
	s := newLeader(Config{}, "a", "b", "c")
	problems := func(after time.Duration) string {
		s.pass(after, "a", "b", "other")
		s.Receive(s.reportOf("b"))
		s.Receive(s.reportOf("c"))
		s.Plan()
		return strings.Join(s.Attached().Problems, "\n")
	}
	require.Empty(t, problems(2*time.Second), "a change that has just happened is a problem")
	got := problems(time.Minute)
	for _, want := range []string{"second cluster: c at c", "from forming: other"} {
		require.Contains(t, got, want)
	}
}

// A voter that stops waits for the plan that its announcement causes. If it then keeps its vote, it
// makes no later one.
//
//fault:stop-without-consent
func TestStoppingVoterWaitsForThePlan(t *testing.T) {
	s := newLeader(Config{}, "a")
	s.Plan()
	s.Stop()
	require.False(t, s.HandedOver(), "it relies on a roster from before its announcement")
	s.Plan()
	require.True(t, decide(s, rand.IntN).released, "it waits, although there is no standby")

	s.facts.Members = append(s.facts.Members, Replica{Ref: ref("b"), Address: "b", Alive: true, CaughtUp: true})
	s.Receive(s.reportOf("b"))
	step, due := s.Plan()
	require.False(t, due, "while it shuts down, it takes a step: "+step.String())
}

func TestStoppingStandbyWaitsForTheLeader(t *testing.T) {
	s, members := newNewcomer(), []Replica{{Ref: ref("a")}, {Ref: ref("b"), Voter: true}}
	s.Update(Facts{Cluster: oldest, Leader: "b", Members: members})
	s.Stop()
	for _, unsound := range []string{"", "it is stopping"} {
		members[0].Unsound = unsound
		s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Cluster: oldest, Roster: &Roster{Members: members}})
		if got, want := s.HandedOver(), unsound != ""; got != want {
			t.Errorf("if its leader says %q, it exits: %v, want %v", unsound, got, want)
		}
	}
}
