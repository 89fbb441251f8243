package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A fork, a checkpoint or a snapshot of a virtual machine can copy a process with its session. Both
// copies then have the secret, and number their commands alike. If both acquire x with seq 5, the
// second looks like a retry, and gets the first one's grant. Two connections prove nothing, since
// every failover has them. So a client salts each acquire with a number that a copy would choose
// differently, and one seq with two contents is the proof.

// endCopied ends a session that has used one seq for two commands.
//
// The copy that was first might be working under a grant, with a valid local lease. Releasing the
// grant now would create the second holder that the proof should prevent. So such a session is only
// fenced: no command renews it again, its waiters are skipped, and it expires after every local
// lease has.
func (s *State) endCopied(ss *session) {
	//fault:copied-session-frees-its-locks true
	if s.externalStore || ss.grants == 0 {
		s.endSession(ss, api.StatusSeqReused)
		return
	}
	s.fence(ss)
	s.disconnect(&api.Command{For: ss.id, Proof: ss.attachment})
}
