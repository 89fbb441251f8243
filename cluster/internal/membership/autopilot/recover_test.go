package autopilot

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

var lost, successor = member.ClusterID{2}, member.ClusterID{3}

// newSurvivor returns a replica that keeps a lost cluster's log, up to entry 10 in term 2.
func newSurvivor() *State {
	return NewState(Config{Self: ref("a"), Address: "a", Interval: time.Second, Retired: member.Retirement{
		Ending: member.Ending{Cluster: lost, Lost: true}, Ended: true, LastTerm: 2, LastIndex: 10,
	}})
}

//fault:longest-log-wins
func TestBestLogForms(t *testing.T) {
	for other, want := range map[member.Log]bool{
		{}: false,
		{Cluster: lost, LastTerm: 2, LastIndex: 9}:      false,
		{Cluster: lost, LastTerm: 2, LastIndex: 11}:     true,
		{Cluster: lost, LastTerm: 1, LastIndex: 20}:     false,
		{Cluster: lost, LastTerm: 3, LastIndex: 5}:      true,
		{Cluster: successor, LastTerm: 1, LastIndex: 5}: true,
	} {
		if got := newSurvivor().ranksBelow(&ReplicaReport{Kept: other}); got != want {
			t.Errorf("it defers to the log %+v: %v, want %v", other, got, want)
		}
	}
}

//fault:brief-leader-discards-log
func TestKeptLogOutlastsABriefLeader(t *testing.T) {
	for _, caughtUp := range []bool{false, true} {
		s := newSurvivor()
		lead := func(intervals time.Duration) (discarded bool) {
			for range intervals {
				s.Receive(ReplicaReport{Ref: ref("b"), Address: "b", Cluster: successor, Member: true, Roster: new(Roster)})
				s.pass(time.Second)
			}
			return !s.kept().Exists()
		}
		require.False(t, lead(steadyFor-1), "it has discarded its log under a brief leader")
		s.pass(deadAfter * time.Second)
		require.False(t, s.Released(), "it would leave with its log, although the successor has no leader")
		require.False(t, lead(steadyFor/2), "two brief leaders have counted as a steady one")
		s.Update(Facts{CaughtUp: caughtUp})
		require.Equal(t, caughtUp, lead(1), "want the log discarded exactly if the replica has caught up")
		require.True(t, caughtUp || lead(steadyFor), "it has kept its log under a steady leader")
	}
}

// After a second loss, the order of the clusters' IDs decides whose log is restored.
//
//fault:successor-sorts-by-its-clock
func TestSuccessorIsYoungerWhateverItsClock(t *testing.T) {
	w := newWorld(0, func(string, ...any) {})
	c := w.withoutQuorum()
	for _, r := range w.replicas {
		r.skew = -time.Hour
	}
	w.requireRestored(c)
	require.Nil(t, w.problems, "the successor is the older cluster")
	require.Negative(t, compareAge(c.id, w.clusters[1].id), "the successor is the older cluster")
}

// A record without its wait would hide the wait from the replicas that hear it first.
func TestRecordOmitsEndingsThatNeedAWait(t *testing.T) {
	_, r := soleVoter(t)
	own := r.Cluster()
	r.End(member.Ending{Cluster: member.ClusterID{200}, Quiet: time.Minute, Lost: true})
	r.End(member.Ending{Cluster: own, Quiet: time.Minute})
	if got := r.pilot.Endings(); len(got) != 1 || got[0] != (member.Ending{Cluster: own}) {
		t.Errorf("the record is %+v, want only the replica's own cluster, without a wait", got)
	}
}
