package fsm

// A fork, a checkpoint or a snapshot of a virtual machine can copy a process with its session. Both
// copies then have the secret, and number their commands alike. If both acquire x with seq 5, the
// second looks like a retry, and gets the first one's grant. Two connections prove nothing, since
// every failover has them. So a client salts each acquire with a number that a copy would choose
// differently, and one seq with two contents is the proof.

// salted marks a Command.MaxWaiters that carries a salt. No queue gets that long, so it limits
// nothing. The frozen encoding has no spare field, and an extension would not protect clients at
// LevelFirst, or would make a retry differ from its first attempt during an upgrade.
const salted = 1 << 31

// Salt makes an OpAcquire differ from the same acquire by a copy of its sender, if their salts
// differ in the lower 31 bits. A retry must have the same salt. It needs LevelFirst, and does
// nothing if MaxWaiters is set.
func (c *Command) Salt(salt uint32) {
	if c.MaxWaiters == 0 {
		c.MaxWaiters = salted | salt
	}
}

func (c *Command) isSalted() bool { return c.MaxWaiters&salted != 0 }

// endCopied ends a session that has used one seq for two commands.
//
// The copy that was first might be working under a grant, with a valid local lease. Releasing the
// grant now would create the second holder that the proof should prevent. So such a session is only
// fenced: no command renews it again, its waiters are skipped, and it expires after every local
// lease has.
func (s *State) endCopied(ss *session) {
	//fault:copied-session-frees-its-locks true
	if s.level < LevelSecond || ss.grants == 0 {
		s.endSession(ss, StatusSeqReused)
		return
	}
	if ss.incarnation < IncarnationMax {
		ss.resumes = nil // see session.fenced
		s.fence(ss)
		s.disconnect(&Command{For: ss.id, Proof: ss.attachment})
	}
}
