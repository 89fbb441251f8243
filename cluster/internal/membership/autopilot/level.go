package autopilot

import "fmt"

// A fleet often loses its cluster during a rollout, when its builds say nothing about its feature
// level. If the successor took their level, a recovery from a bad release would finalize that
// release, and rule out the rollback. So it takes the kept log's.
//
// # Safety
//
// Invariant: a cluster that inherits a log has that log's feature level.
//
// Assumptions:
//
//   - The level covers even the entries that the replica never applied. Enforced by
//     cluster/fleet_recover.go, which reads the log before the Pilot starts.
//   - A build that cannot apply the best log forms no cluster, with or without it. Enforced by
//     [State.tooOld].
//   - The founder commits the level before it restores the log or adds a member. Enforced by
//     cluster/upgrade.go and cluster/fleet_recover.go.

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
	//fault:old-build-recovers true
	if best.Level <= s.Level {
		return ""
	}
	return fmt.Sprintf("this build of lockd is too old to recover the fleet: it supports feature level %d, and the lost "+
		"cluster had a higher one. Start the newer build on the same data directories", s.Level)
}
