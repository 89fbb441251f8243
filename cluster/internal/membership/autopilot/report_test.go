package autopilot

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// No report that passes the check makes a leader or a newcomer panic, or send an invalid report.
func FuzzReport(f *testing.F) {
	self := member.Ref{ID: "a"}
	other := Replica{Ref: member.Ref{ID: "b"}, Address: "10.0.0.2:1", Voter: true}
	for _, r := range []ReplicaReport{
		{Ref: other.Ref, Address: other.Address, Proposing: true},
		{Ref: other.Ref, Address: other.Address, Cluster: member.ClusterID{1}, Roster: &Roster{Members: []Replica{other}}},
		{Ref: other.Ref, Address: other.Address, Endings: []member.Ending{{Cluster: member.ClusterID{2}, Quiet: second}}},
	} {
		data, _ := json.Marshal(r)
		f.Add(data)
	}
	leading := Facts{
		Cluster: member.ClusterID{2}, Leader: "10.0.0.1:1", Leads: true,
		Members: []Replica{{Ref: self, Address: "10.0.0.1:1", Voter: true, Leader: true, Alive: true}},
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var r ReplicaReport
		if json.Unmarshal(data, &r) != nil || r.check() != nil {
			return
		}
		for _, facts := range []Facts{{}, leading} {
			s := NewState(Config{Self: self, Address: "10.0.0.1:1", Goal: Goal{3, 2}, MinReplicas: 1, Interval: second})
			s.Update(facts)
			s.Receive(r)
			s.Update(facts)
			s.Plan()
			decide(s, rand.IntN)
			if own := s.Report(); own.check() != nil {
				t.Errorf("sends %+v", own)
			}
		}
	})
}
