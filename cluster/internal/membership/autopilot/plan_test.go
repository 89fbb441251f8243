package autopilot

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
)

// A leaving leader's successor is the best-placed stable voter, not the oldest.
func TestSuccessorIsBestPlaced(t *testing.T) {
	voter := func(id string, rank int, uptime time.Duration) Replica {
		return Replica{
			Ref: member.Ref{ID: id}, Voter: true, Alive: true, CaughtUp: true, Eligible: true,
			Rank: rank, Uptime: uptime, Stable: uptime > 0,
		}
	}
	f := fleet{replicas: []Replica{voter("far", 2, time.Hour), voter("near", 1, time.Minute), voter("new", 0, 0)}}
	if step, _ := f.transfer(); step.ID != "near" {
		t.Errorf("got %v; want a transfer to near", step)
	}
}

// Two of four voters are leaving, and might be killed during the election of a transfer.
func TestLeavingFollowerIsDemotedBeforeTheTransfer(t *testing.T) {
	voter := func(id string, leaving Leaving) Replica {
		return Replica{
			Ref: member.Ref{ID: id}, Voter: true, Alive: true, CaughtUp: true, Eligible: true, Stable: true,
			Leaving: leaving, Leader: id == "leader",
		}
	}
	f := fleet{Goal: Goal{Voters: 3}, replicas: []Replica{
		voter("leader", LeavingSoon), voter("follower", LeavingSoon), voter("a", staying), voter("b", staying),
		{Ref: member.Ref{ID: "standby"}, Alive: true, CaughtUp: true, Eligible: true, Stable: true},
	}}
	if step, _ := f.next(); step.Action != planner.Demote || step.ID != "follower" {
		t.Errorf("got %v; want the follower's demotion", step)
	}
}
