package autopilot

import (
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// A replica is outdated if its build is from before the previous release. Package peers refuses its
// Raft streams, so it and this replica can never take over from each other, and a deployment that
// replaces one with the other must stall. Both still exchange reports: otherwise this replica would
// not know of the other's cluster, and could form a second one (A1).

// adviceOutdated ends the description of an outdated replica.
const adviceOutdated = "a lockd that is more than one release older: " + member.AdviceUpgrade

// isOutdated is false for level 0. That comes from a recent build that has taken this one for
// outdated, because such a replica had this address before. If the reply had level 0 too, neither
// would ever learn better.
func (s *State) isOutdated(level api.Level) bool {
	//fault:builds-stay-outdated level != 0 -> true
	return level != 0 && level < s.OldestLevel
}

// outdatedLeader says why this replica cannot join the last leader that it has heard from, or
// returns "".
func (s *State) outdatedLeader() string {
	//fault:outdated-leader-is-joined true
	if s.term != nil || s.roster == nil || !s.isOutdated(s.rosterBy) {
		return ""
	}
	return "the leader runs " + adviceOutdated
}

// ReportFor is Report for a replica whose build has that level.
//
// An outdated one does not know that it is refused. So the report says that neither of them
// supports the other's level, from which every release concludes that the newcomer is not sound.
func (s *State) ReportFor(level api.Level) ReplicaReport {
	r := s.Report()
	//fault:outdated-replica-is-not-told true
	if !s.isOutdated(level) {
		return r
	}
	r.Level = 0
	if r.Roster != nil {
		roster := *r.Roster
		roster.Level = max(roster.Level, s.OldestLevel)
		r.Roster = &roster
	}
	return r
}

// levelAt returns the level of the build that has last reported from an address. If none has, it
// returns this build's.
func (s *State) levelAt(address string) api.Level {
	if c := s.contacts[address]; c != nil {
		return c.Level
	}
	return s.Level
}
