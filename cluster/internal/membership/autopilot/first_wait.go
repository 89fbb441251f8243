package autopilot

import "time"

// A fleet cannot await a backup, so its operator raises BootstrapWait to have time for the restore.
// That wait is a guess at the leases of an unknown cluster. A backup makes the cluster known, and
// its restore has a grace period for those leases, so the guess ends.
//
// # Safety
//
// Invariant: a restore ends only what BootstrapWait has added to the wait beyond OwnTTL.
//
// Assumptions:
//
//   - It ends no wait that an operator's Claim or an Ending has set. Enforced by
//     [State.waivableAfter], and across a restart by [decisions.store].
//   - The grace period is in the log before Facts.Restored is set. Enforced by fsm.State.Restored.
//   - That period covers the lost fleet's own BootstrapWait. Enforced by backup.Origin.Cover.
//   - No lease is longer than that period. Left to the user: "After a restore" in
//     docs/reference/disasters.md.

// waivableAfter returns how much of a founder's wait a restore can end, given the time until which
// it must wait in any case. A recovery keeps the whole wait, because no operator has raised it for
// the restore of the kept log.
func (s *State) waivableAfter(asserted time.Duration) time.Duration {
	if s.kept().Exists() {
		return 0
	}
	//fault:restore-ends-every-wait max(asserted, s.OwnTTL) -> 0*asserted
	return max(0, s.unknown.quietUntil-max(asserted, s.OwnTTL))
}

func (s *State) updateFirstWait() {
	if s.facts.Restored && s.facts.Cluster == s.cluster {
		s.unknown.quietUntil -= s.waivable
		s.waivable = 0
	}
}

func (s *State) quietAfterRestore() time.Duration {
	quiet := max(0, s.unknown.quietUntil-s.waivable-s.now)
	for _, e := range s.endings {
		quiet = max(quiet, e.asOf(s.now).Quiet)
	}
	return quiet
}
