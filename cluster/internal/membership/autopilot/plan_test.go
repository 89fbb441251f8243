package autopilot

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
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
