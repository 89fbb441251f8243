package autopilot

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A copy cannot find an original that is down. If that is the only voter and comes back, no other
// voter refuses either of them.
//
//fault:twin-voters-grant
func TestOriginalReturnsNextToItsCopy(t *testing.T) {
	w, original := soleVoter(t)
	w.exit(original)
	w.freed = nil
	copied := w.startOn(original)
	w.run(20 * second)
	require.False(t, copied.pilot.Suspended(), "the directory has not resumed at its new address")

	w.boot(original)
	w.replicas = append(w.replicas, original)
	w.run(10 * second)
	require.True(t, copied.pilot.Suspended(), "one of two twins grants locks")
	require.True(t, original.pilot.Suspended(), "one of two twins grants locks")
	require.Contains(t, fmt.Sprint(w.alarms), "copies of one data directory", "no alarm was logged")
	w.exit(original)
	w.run(settleFor * second)
	require.False(t, copied.pilot.Suspended(), "the remaining replica stays suspended")
}

// A replica does not wait for a silent address if its cluster can do without it.
func TestUnconfirmedReplicaYieldsToALeader(t *testing.T) {
	w := newWorld(0, func(string, ...any) {})
	c := w.startFleet(3)
	old := w.runningVoters(c)[0]
	w.dns.foreign = true
	w.crash(old)
	w.freed = nil
	moved := w.startOn(old)
	w.settle()
	require.NotEqual(t, old.Self, moved.Self, "want a new replica")
	require.Nil(t, w.problems, "want a new replica")
}

func TestLastVoterWaitsForAnUnconfirmedReplica(t *testing.T) {
	w, voter := soleVoter(t)
	standby := w.start()
	w.settle()
	w.dns.foreign = true
	w.crash(standby)
	w.freed = nil
	w.startOn(standby)
	w.run(settleFor * second)
	w.terminate(voter, leaveTimeout)
	w.requireKept(w.clusters[0], leaveTimeout)
	require.Nil(t, w.problems, "want the cluster to be handed over")
}

// imageOfOnlyVoter returns a fleet that has grown and lost its first replica, and an image of that
// replica from when it was the only voter.
func imageOfOnlyVoter(t *testing.T) (*world, replica) {
	w, first := soleVoter(t)
	image := *first
	w.startFleet(3)
	w.terminate(first, leaveTimeout)
	w.settle()
	w.freed = nil
	return w, image
}

func TestOldImageDoesNotResume(t *testing.T) {
	w, image := imageOfOnlyVoter(t)
	booted := w.startOn(&image)
	w.settle()
	require.NotEqual(t, image.Self, booted.Self, "want a new replica")
	require.Nil(t, w.problems, "want a new replica")
}

// At their old addresses, images cannot be told from a restart, and can elect a leader.
//
//fault:old-image-leads
//fault:larger-image-grants
func TestAtMostOneOfTwoLeadersGrants(t *testing.T) {
	for _, test := range []struct {
		own, other int           // voters
		uptime     time.Duration // the other leader's; this one's is a minute
		suspended  bool
	}{
		{3, 1, time.Second, false}, {3, 1, time.Hour, true}, {3, 1, time.Minute - time.Second, true},
		{1, 1, time.Second, true}, {3, 3, time.Second, true}, {1, 3, time.Second, true},
	} {
		s := newLeader(Config{}, []string{"a", "b", "c"}[:test.own]...)
		other := s.reportOf("x")
		other.Uptime = test.uptime
		other.Roster = &Roster{Members: slices.Repeat([]Replica{{Ref: ref("x"), Voter: true}}, test.other)}
		s.Receive(other)
		suspension := s.Suspension()
		_, retires := s.Retirement()
		if suspension.Covers(s.now) != test.suspended || retires || s.OwnProblems() == nil {
			t.Errorf("%+v: want that, an alarm, and no retirement; got %+v, %v, %v", test, suspension, s.OwnProblems(), retires)
		}
	}
}

// A member that has resumed is suspended before it can be elected, but raises no alarm until then.
//
//fault:old-image-grants-at-first
func TestOldImageGrantsNothingOnceItKnowsTheLeader(t *testing.T) {
	s := newLeader(Config{Resumed: true}, "a", "b", "c")
	facts := s.facts
	facts.Leads = false
	s.Update(facts)
	other := s.reportOf("x")
	other.Roster = &Roster{Members: []Replica{{Ref: ref("x"), Voter: true}}}
	s.Receive(other)
	suspension := s.Suspension()
	require.True(t, suspension.Covers(s.now), "it would grant when it is elected")
	require.Nil(t, s.OwnProblems(), "a false alarm")
}

// A voter comes back at a new address before its leader has missed it.
//
//fault:own-vote-proves-quorum
func TestMovedVoterOutwaitsItsOwnVote(t *testing.T) {
	s := NewState(Config{Self: ref("a"), Address: "a", Interval: time.Second, Unconfirmed: true})
	leader := ReplicaReport{Ref: ref("b"), Address: "b", Cluster: oldest, Roster: new(Roster)}
	for _, want := range []bool{false, true} {
		s.pass(2*time.Second, "a", "b")
		s.ReceiveReply("b", s.now, leader)
		if _, why := s.CheckMove(); (why != nil) != want {
			t.Errorf("after %v it sets its directory aside: %v, want %v", s.now, why, want)
		}
	}
}

// Each clause of D2 keeps a possible copy out of Raft.
//
//fault:copy-resumes-next-to-a-leader
func TestDoubtsAboutAMovedDirectory(t *testing.T) {
	for _, test := range []struct {
		listed     string // of which only b responds
		after      time.Duration
		leaderless bool
		want       string
	}{
		{"b", time.Minute, true, "does not list this replica"},
		{"a b c", time.Minute, true, "no response from c"},
		{"a b", time.Minute, false, "replica b has a leader"},
		{"a b", time.Second, true, "for a leader to announce itself"},
		{"a b", time.Minute, true, ""},
	} {
		s := NewState(Config{Self: ref("a"), Address: "a", Interval: time.Second, Unconfirmed: true})
		s.pass(test.after, strings.Fields(test.listed)...)
		s.ReceiveReply("b", s.now, ReplicaReport{Ref: ref("b"), Address: "b", Cluster: oldest, Leaderless: test.leaderless})
		if resumes, _ := s.CheckMove(); resumes != (test.want == "") || !strings.Contains(s.doubt(), test.want) {
			t.Errorf("%+v: it resumes: %v, and its doubt is %q", test, resumes, s.doubt())
		}
	}
}

// Neither the copy nor the original can discover the other.
//
//fault:unlisted-original-is-missed
func TestCopyCallsItsOldAddress(t *testing.T) {
	w, original := soleVoter(t)
	w.dns.dropped, original.lookupAt = w.replicas, forever
	w.run(5 * second)
	copied := w.startOn(original)
	copied.members = nil // as if the configuration had an earlier address
	w.run(2 * settleFor * second)
	require.NotEqual(t, original.Self, copied.Self, "the copy has resumed")
}
