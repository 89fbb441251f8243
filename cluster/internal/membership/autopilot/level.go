package autopilot

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// A fleet often loses its cluster during a rollout, when its builds say nothing about its feature
// level. If the successor took their level, a recovery from a bad release would finalize that
// release, and rule out the rollback. So an Ending carries the level.
//
// # Safety
//
// Invariant: a cluster that inherits a log has the lost cluster's feature level. No other successor
// has a higher level than the cluster whose end it has heard of.
//
// Assumptions:
//
//   - The Ending's level covers the kept log, even the entries that its replica never applied.
//     Enforced by cluster/fleet_recover.go, which reads that log before the Pilot starts.
//   - A build that cannot apply the best log forms no cluster, with or without it. Enforced by
//     [State.tooOld].
//   - The founder commits the level before it restores the log or adds a member. Enforced by
//     cluster/upgrade.go and cluster/fleet_recover.go.

// clusterLevel returns the highest feature level that this replica knows its cluster to have.
func (s *State) clusterLevel() api.Level {
	if s.roster == nil {
		return s.facts.Level
	}
	return max(s.facts.Level, s.roster.Level)
}

// initialLevel returns the feature level of a cluster that this replica forms, given the highest
// that all replicas support.
func (s *State) initialLevel(common api.Level) api.Level {
	//fault:recovery-takes-the-builds-level false
	if kept := s.kept(); kept.Exists() {
		lost, _ := s.endingOf(kept.Cluster)
		return lost.Level
	}
	// Without a state to inherit, there is no reason to shut out an older build.
	if len(s.endings) > 0 && s.endings[0].Level > 0 {
		return min(common, s.endings[0].Level)
	}
	return common
}

// tooOld says why this replica's build could not continue the best kept log, or returns "". Such a
// replica is not ready either, so that a rollback does not replace the one that has the log.
func (s *State) tooOld() string {
	if s.hasLeader() {
		return ""
	}
	best := s.kept()
	for _, c := range s.contacts {
		if c.Kept.Compare(best) > 0 {
			best = c.Kept
		}
	}
	lost, _ := s.endingOf(best.Cluster)
	//fault:old-build-recovers true
	if lost.Level <= s.Level {
		return ""
	}
	return fmt.Sprintf("this build of lockd is too old to recover the fleet: it supports feature level %d, and the lost "+
		"cluster had a higher one. Start the newer build on the same data directories", s.Level)
}
