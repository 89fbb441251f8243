package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// This file derives the token floor from the nodes' wall clocks. fsm/token.go has its
// purpose and its safety argument.

// leadTolerated is how far the token counter may be ahead of a node's clock without a warning.
// Replacing all disks takes longer.
const leadTolerated = 10 * time.Second

// clocks is voterClocks for the floor. A fleet forms with one voter, so the clocks of all replicas
// that report count too.
func (n *Node) clocks() (all map[string]api.WallTime, voters int) {
	all, voters = n.voterClocks()
	//fault:founder-sets-floor skip
	maps.Copy(all, n.discovery.clocks()) // they are more recent
	return all, voters
}

// leaderFloor returns the leader.Options.Floor for one term.
func (n *Node) leaderFloor() func() api.Token {
	var pace floorPace
	reported, reportedStep := false, false
	return func() api.Token {
		clocks, voters := n.clocks()
		for id, clock := range clocks {
			if !reported && fsm.FloorAt(clock) == 0 {
				n.cfg.Logger.Warn("the token floor ignores an implausible clock", "of", id, "clock", formatClock(clock))
			}
		}
		reported = true
		// An only voter that has restarted grants nothing until the others have had time to report.
		//fault:restarted-voter-sets-floor false
		if len(clocks) == 1 && n.suspension.active() && len(n.members.Members()) > 1 {
			return 0
		}
		floor, behind := pace.next(slices.Collect(maps.Values(clocks)), voters, n.now())
		if behind > leadTolerated && !reportedStep {
			reportedStep = true
			n.cfg.Logger.Warn("the only clock has jumped forward, and tokens do not follow it: if it is right now, "+
				"restart this node", "by", behind.Round(time.Second))
		}
		return floor
	}
}

// A floorPace keeps a leader that knows only one plausible clock from following its steps. No
// other could outvote a wrong one, and tokens would stay ahead after it had been corrected.
type floorPace struct {
	trusted api.Token     // the term's first floor, or the latest from several clocks
	at      time.Duration // its monotonic time
}

// next returns the floor at the monotonic time now, and how far it is kept behind the clock.
func (p *floorPace) next(clocks []api.WallTime, voters int, now time.Duration) (_ api.Token, behind time.Duration) {
	floor := fsm.FloorOf(clocks, voters)
	plausible := slices.DeleteFunc(slices.Clone(clocks), func(c api.WallTime) bool { return fsm.FloorAt(c) == 0 })
	//fault:lone-clock-steps-floor false
	if len(plausible) == 1 && p.trusted > 0 {
		paced := min(floor, p.trusted+api.Token(api.Duration(now-p.at)/fsm.FloorInterval))
		return paced, time.Duration(floor-paced) * time.Duration(fsm.FloorInterval)
	}
	if floor > 0 {
		p.trusted, p.at = floor, now
	}
	return floor, 0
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
