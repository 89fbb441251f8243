package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// This file derives the token floor from the voters' wall clocks. Package fsm explains its purpose.

// leadTolerated is how far the token counter may be ahead of a node's clock without a warning.
// Replacing all disks takes longer.
const leadTolerated = 10 * time.Second

// tokenFloor returns the floor by the median of the voters' clocks, or 0 if none is plausible.
// While a cluster forms, its initial members count as voters.
func (n *Node) tokenFloor() api.Token {
	voters := append(n.voterIDs(), n.cfg.ID)
	for _, m := range n.identity.Record().InitialMembers {
		voters = append(voters, m.ID)
	}
	slices.Sort(voters)
	var floors []api.Token
	for _, id := range slices.Compact(voters) {
		clock, known := n.clockOf(id)
		if floor := fsm.FloorAt(clock); floor > 0 {
			floors = append(floors, floor)
		} else if known {
			n.cfg.Logger.Warn("the token floor ignores an implausible clock", "of", id, "clock", formatClock(clock))
		}
	}
	return medianFloor(floors)
}

// medianFloor sorts floors and returns their median, or 0 if there are none.
func medianFloor(floors []api.Token) api.Token {
	if len(floors) == 0 {
		return 0
	}
	//fault:median-of-unsorted-clocks skip
	slices.Sort(floors)
	// Of two in the middle, take the higher. A low floor can repeat tokens now, while a high one is
	// reported before it matters.
	return floors[len(floors)/2]
}

func (n *Node) clockOf(id string) (now api.WallTime, known bool) {
	if id == n.cfg.ID {
		return n.peers.WallClock(), true
	}
	return n.peers.Clock(id)
}

// tokenLead returns how long the floor takes to reach the token last, or 0 if it is already there
// or the clock is not plausible.
func tokenLead(last api.Token, now api.WallTime) time.Duration {
	floor := fsm.FloorAt(now)
	if floor == 0 || last <= floor {
		return 0
	}
	return time.Duration(min(last-floor, api.TokenExact)) * time.Duration(fsm.FloorInterval)
}

// floorProblem explains why the floor would not keep tokens rising after the loss of all disks, or
// returns "".
func floorProblem(last api.Token, now api.WallTime) string {
	if fsm.FloorAt(now) == 0 {
		return fmt.Sprintf("implausible clock: the token floor ignores this node, on which it is %s", formatClock(now))
	}
	lead := tokenLead(last, now)
	if lead <= leadTolerated {
		return ""
	}
	return fmt.Sprintf("the token counter is ahead of the clock: tokens can repeat if all disks are lost before %s",
		formatClock(now+api.WallTime(lead+time.Minute)))
}

func formatClock(t api.WallTime) string {
	return time.Unix(0, int64(t)).UTC().Format("2006-01-02 15:04 MST")
}
