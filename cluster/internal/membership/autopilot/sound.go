package autopilot

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A replica is sound if it can be given a vote, and keep it. That is one function of its report and
// of the leader's roster, so the replica and its leader agree. It decides readiness, whom the
// planner counts on, and how many failures the fleet claims to tolerate.
//
// An unsound replica still exchanges reports, so that it forms no second cluster (A1), and learns
// of the first one's end (A4). One with another key or format version exchanges nothing, and F2
// keeps it from forming a cluster.

// unsound says why a replica is not sound in a cluster of that level and those members, or returns
// "". Whether the leader reaches a member is Replica.Alive, for which the planner has more
// patience.
func (s *State) unsound(r *ReplicaReport, level api.Level, members []Replica) string {
	own, isMember := find(members, r.Ref)
	switch {
	case r.Level < level:
		return fmt.Sprintf("its build supports feature level %d, and the cluster is at level %d: deploy the "+
			"leader's build of lockd; or stop all of its replicas, which ends the cluster with its stored values and jobs",
			r.Level, level)
	case s.isOutdated(r.Level):
		return "it runs " + adviceOutdated
	//fault:full-voter-is-sound false
	case r.Full:
		return "its disk is full"
	case r.Stopping:
		return "it is stopping"
	case isMember:
		return s.starvation(own)
	//fault:unreached-replica-is-sound false
	case !r.Reached:
		return fmt.Sprintf("the leader has not reached it at %s", r.Address)
	case slices.ContainsFunc(members, func(m Replica) bool { return m.Alive && m.ID == r.ID }):
		return "a running member has the same ID"
	}
	return ""
}

// starvation is unsound for a member that stores no entries. It gets as much time as a silent one.
// But it is not given up: it would return empty, and starve again.
func (s *State) starvation(m Replica) string {
	//fault:starved-voter-is-sound true
	if m.Starved <= deadAfter*s.Interval {
		return ""
	}
	return "the leader's entries do not reach it: check the network, starting with its MTU"
}

// stores reports whether a member is storing entries, so that a quorum can count on it.
func stores(m Replica) bool {
	//fault:starved-voter-is-tolerated m.Starved == 0 -> true
	return m.Alive && !m.Full && m.Starved == 0
}

// ownUnsoundness is unsound for this replica, by the last roster.
func (s *State) ownUnsoundness() string {
	roster := s.Attached()
	if roster == nil {
		return ""
	}
	return s.unsoundIn(roster)
}

// unsoundIn is unsound for this replica, by a roster.
func (s *State) unsoundIn(roster *Roster) string {
	own := s.Report()
	return cmp.Or(s.outdatedLeader(), s.unsound(&own, roster.Level, roster.Members))
}

// Tolerates returns how many more voters can fail at once without quorum loss.
func (r *Roster) Tolerates() int {
	sound := 0
	for _, m := range r.Members {
		if m.Voter && stores(m) && m.Unsound == "" {
			sound++
		}
	}
	return max(0, sound-(countVoters(r.Members)/2+1))
}

// isPresent reports whether a replica is running, and not about to exit.
func (s *State) isPresent(c *contact) bool { return c.Leaving == staying && s.within(c.at, freshFor) }
