package autopilot

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/testing/require"
)

var leaderless = member.ClusterID{1}

// newHeir returns a replica that keeps a backup of the cluster leaderless, up to entry 10.
func newHeir(t *testing.T) *State {
	s := newNewcomer()
	record, ok := s.Accepts(Offer{Cluster: leaderless, LastIndex: 10})
	require.True(t, ok, "a newcomer has declined a backup")
	s.Inherit(record)
	return s
}

func otherReport(r Report) Report {
	r.Ref, r.Address = member.Ref{ID: "other"}, "10.9.9.9:7600"
	return r
}

func TestHeirTakesOnlyMoreOfItsCluster(t *testing.T) {
	for offer, want := range map[Offer]bool{
		{Cluster: leaderless, LastIndex: 11}:          true,
		{Cluster: leaderless, LastIndex: 10}:          false,
		{Cluster: member.ClusterID{2}, LastIndex: 11}: false,
	} {
		if _, got := newHeir(t).Accepts(offer); got != want {
			t.Errorf("%+v: accepted is %v, want %v", offer, got, want)
		}
	}
}

//fault:heir-discards-early
func TestHeirOutlastsABriefLeader(t *testing.T) {
	for _, caughtUp := range []bool{false, true} {
		s := newHeir(t)
		lead := func(intervals time.Duration) (discarded bool) {
			for range intervals {
				s.Advance(s.now + s.Interval)
				s.Receive(otherReport(Report{Cluster: leaderless, Member: true, Roster: new(Roster)}))
				discarded = s.Disinherits() || discarded
			}
			return discarded
		}
		require.True(t, !lead(steadyFor-1), "the heir has discarded its backup under a brief leader")
		s.Advance(s.now + deadAfter*s.Interval)
		require.True(t, !s.Disinherits() && !lead(steadyFor/2), "two brief leaders have counted as a steady one")
		s.Update(Facts{CaughtUp: caughtUp})
		require.True(t, lead(1) == caughtUp, "want the backup discarded exactly if the heir has caught up")
		require.True(t, caughtUp || lead(steadyFor), "the heir has kept its backup under a steady leader")
	}
}

func TestHeirLeavesOnlyAfterPassingOn(t *testing.T) {
	s := newHeir(t)
	s.Leave(LeavingNow)
	released := func(asked time.Duration, r Report) bool {
		s.Advance(s.now + time.Millisecond)
		r.Cluster, r.InheritedFrom, r.Uptime = leaderless, leaderless, s.now
		s.ReceiveReply("other", asked, otherReport(r))
		return s.Released()
	}
	require.True(t, !released(0, Report{Inherited: 10}), "the heir relies on a reply from before it began to leave")
	require.True(t, !released(1, Report{Inherited: 9}), "the heir relies on an older backup")
	require.True(t, !released(1, Report{Inherited: 10, Leaving: LeavingSoon}), "the heir relies on one that is leaving")
	require.True(t, released(1, Report{Inherited: 10}), "the heir stays, although another replica has as much")
}

// A backup must not replace a later cluster's state, or revive one that was given up.
func TestBackupCountsOnlyForItsOwnLoss(t *testing.T) {
	s := newHeir(t)
	s.End(member.Ending{Cluster: leaderless, Lost: true})
	require.True(t, s.Inherits(), "the successor would not restore the backup")
	later := member.ClusterID{2}
	s.Receive(otherReport(Report{Cluster: later, Roster: new(Roster)}))
	s.End(member.Ending{Cluster: later, Lost: true})
	require.True(t, s.Inherits(), "the backup is given up for a successor that might have had no other member")
	require.True(t, s.ranksBelow(&Report{Inherited: 1, InheritedFrom: later}), "it outranks the later cluster's log")

	s = newHeir(t)
	s.End(member.Ending{Cluster: leaderless})
	require.True(t, !s.Inherits() && s.Disinherits(), "the backup outlasts its cluster's end")
}

func TestNoClusterFormsWhileAnHeirLeaves(t *testing.T) {
	s := newNewcomer()
	s.Listed(0, map[string]Ownership{s.Address: Local}, nil)
	s.Receive(otherReport(Report{Inherited: 10, Leaving: LeavingNow}))
	if why := s.obstacle(); !strings.Contains(why, "replica other") {
		t.Errorf("the obstacle is %q, want the leaving heir", why)
	}
}

// A record without its wait would hide the wait from the replicas that hear it first.
func TestRecordOmitsEndingsThatNeedAWait(t *testing.T) {
	_, r := soleVoter(t)
	own := r.Cluster()
	r.End(member.Ending{Cluster: member.ClusterID{200}, Quiet: time.Minute, Lost: true})
	r.End(member.Ending{Cluster: own, Quiet: time.Minute})
	if got := r.pilot.Record(); len(got) != 1 || got[0] != (member.Ending{Cluster: own}) {
		t.Errorf("the record is %+v, want only the replica's own cluster, without a wait", got)
	}
}
