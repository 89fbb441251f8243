package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A fork, a checkpoint or a snapshot of a virtual machine can copy a process with its session. Both
// copies then have the secret, and number their commands alike, so the second's acquire looks like
// a retry of the first's. Two connections prove nothing, since every failover has them.
//
// # Safety
//
// Invariant: a copy never gets the grant of another copy's acquire.
//
// Assumptions:
//
//   - Copies salt their acquires differently, so one seq with two contents is proof of a copy.
//     Enforced by lockapi/plumbing/session/copy.go and [State.earlierResponse].
//   - An event has no salt, so a client trusts it only after the acquire's response. Enforced by
//     lockapi/plumbing/session/copy.go.
//   - The first copy's grants outlast its local lease. Enforced by [State.endCopied].
//   - The process held no grant when it was copied, and neither copy closes the session or
//     withdraws the other's acquire. Left to the user: "Copied processes" in
//     docs/reference/conditions.md.

// endCopied ends a session that has used one seq for two commands. One with grants is only fenced:
// no command renews it again, its waiters are skipped, and it expires after every local lease has.
func (s *State) endCopied(ss *session) {
	//fault:copied-session-frees-its-locks true
	if s.externalStore || ss.grants == 0 {
		s.endSession(ss, api.StatusSeqReused)
		return
	}
	s.fence(ss)
	s.disconnect(&api.Command{For: ss.id, Proof: ss.attachment})
}
