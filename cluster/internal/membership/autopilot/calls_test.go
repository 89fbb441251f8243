package autopilot

import (
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

func TestSpareAsksVotersFirst(t *testing.T) {
	s := NewState(Config{Address: "spare", Interval: time.Second})
	leader := ReplicaReport{Address: "a", Cluster: member.NewClusterID(time.Now()), Member: true, Roster: &Roster{
		Members: []Replica{
			{Ref: member.Ref{ID: "a"}, Address: "a", Voter: true},
			{Ref: member.Ref{ID: "b"}, Address: "b", Voter: true},
			{Ref: member.Ref{ID: "standby"}, Address: "standby"},
		},
	}}
	s.Receive(leader)
	s.Listed(0, map[string]Ownership{
		"a": Foreign, "b": Foreign, "other": Foreign, "spare": Local, "standby": Foreign,
	}, nil)
	leader.Roster = nil
	s.Receive(leader)
	want := func(at time.Duration, addresses ...string) {
		t.Helper()
		s.Advance(at)
		s.Update(Facts{})
		if got := s.Calls(func(int) int { return 2 }); !slices.Equal(got, addresses) {
			t.Errorf("calls after %v: %v, want %v", at, got, addresses)
		}
	}
	want(0, "a", "b")
	want(1500*time.Millisecond, "a", "b")
	want(2100*time.Millisecond, "standby")
}
