package autopilot

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// Of the voters a, b and c, only a and b are left. A recovery must wait exactly if b would vote for
// a. The simulation needs about a thousand histories to find the difference.
func TestElectableNeedsAnUpToDateLog(t *testing.T) {
	a, b, c := member.Ref{ID: "a"}, member.Ref{ID: "b"}, member.Ref{ID: "c"}
	candidate := Report{Ref: a, Voters: []member.Ref{a, b, c}, LastTerm: 2, LastIndex: 10}
	for name, test := range map[string]struct {
		other Report
		want  bool
	}{
		"the same log":             {Report{Ref: b, LastTerm: 2, LastIndex: 10}, true},
		"a longer, but older log":  {Report{Ref: b, LastTerm: 1, LastIndex: 20}, true},
		"a longer log":             {Report{Ref: b, LastTerm: 2, LastIndex: 11}, false},
		"a shorter, but newer log": {Report{Ref: b, LastTerm: 3, LastIndex: 5}, false},
		"no vote":                  {Report{Ref: member.Ref{ID: "d"}}, false},
	} {
		if got := isElectable(&candidate, []Report{candidate, test.other}); got != test.want {
			t.Errorf("next to a replica with %s: %v, want %v", name, got, test.want)
		}
	}
}

// R1 needs a majority of the voters to be listed. Half of four are none.
func TestLeaderNeedsAListedQuorum(t *testing.T) {
	all := []string{"a", "b", "c", "d", "e"}
	for voters, quorum := range map[int]int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3} {
		for listed := range voters + 1 {
			s := newLeader(Config{RecoverAfter: 20 * time.Second}, all[:voters]...)
			s.pass(11*time.Second, all[:listed]...)
			if suspension := s.Suspension(); suspension.Covers(s.now) != (listed < quorum) {
				t.Errorf("with %d of %d voters listed, the leader is suspended: %v", listed, voters, listed >= quorum)
			}
		}
	}
}

// The survivors of two clusters, of which neither can elect a leader, must not wait for each other.
// One that still has a leader does hold up a recovery.
func TestTwoLostClustersRecover(t *testing.T) {
	const recoverAfter = 20 * time.Second
	for leaderless, want := range map[time.Duration]bool{0: false, time.Hour: true} {
		s := newLeader(Config{RecoverAfter: recoverAfter}, "a", "b", "c")
		facts := s.facts
		facts.Leads, facts.Leader = false, ""
		s.Update(facts)
		other := Report{Ref: ref("x"), Address: "x", Cluster: oldest, Member: true, Leaderless: leaderless}
		for range 3 * recoverAfter / time.Second {
			s.pass(time.Second, "a", "x")
			other.Uptime = time.Hour + s.now
			s.ReceiveReply("x", s.now, other)
			s.checkLost()
		}
		if got := s.hasEnded(facts.Cluster); got != want {
			t.Errorf("next to a replica that is leaderless for %v, the cluster is lost: %v, want %v", leaderless, got, want)
		}
	}
}
