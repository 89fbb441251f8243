package autopilot

import (
	"maps"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// The founder stalls between forming and its takeover. Of the replicas that are silent by then,
// those that have promised still count, with their clocks advanced.
//
//fault:promised-clocks-forgotten
func TestClocksOfPromisedReplicas(t *testing.T) {
	const stall = 10 * time.Second
	self := member.Ref{ID: "founder"}
	s := NewState(Config{Self: self, Address: "a:1", Interval: time.Second})
	s.ReceiveReply("b:1", 0, ReplicaReport{Ref: member.Ref{ID: "promised"}, Address: "b:1", Clock: 1, Promised: self})
	s.ReceiveReply("c:1", 0, ReplicaReport{Ref: member.Ref{ID: "silent"}, Address: "c:1", Clock: 2})
	s.Advance(stall)
	s.Receive(ReplicaReport{Ref: member.Ref{ID: "reporting"}, Address: "d:1", Clock: 3})
	want := map[string]api.WallTime{"promised": 1 + api.WallTime(stall), "reporting": 3}
	if got := s.Clocks(); !maps.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

// A member's contact is kept for as long as it is a member, but its clock is not.
//
//fault:reported-clock-never-expires
func TestSilentMembersClockExpires(t *testing.T) {
	other := member.Ref{ID: "other"}
	s := NewState(Config{Self: member.Ref{ID: "leader"}, Address: "a:1", Interval: time.Second})
	s.facts.Members = []Replica{{Ref: other}}
	s.Receive(ReplicaReport{Ref: other, Address: "b:1", Clock: 1})
	s.Advance((listingLag - 1) * time.Second)
	before := len(s.Clocks())
	s.Advance((listingLag + 1) * time.Second)
	if after := len(s.Clocks()); before != 1 || after != 0 {
		t.Errorf("got %d clocks, and then %d; want 1 and 0", before, after)
	}
}
