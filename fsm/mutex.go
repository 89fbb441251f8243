package fsm

// A mutex is a name that is acquired in the mode api.Exclusive.
//
//   - It has one hold at a time: see fitsExclusive.
//   - Waiters get it in their order of arrival (I6). The entry that frees it also grants it to the
//     first waiter, so no later request can take it in between (I2).
//   - Each hold has a higher token than all earlier ones (I3).
//   - Its owner can acquire it again without waiting. The hold ends with its last grant: see
//     grant_reentry.go.
//   - A grant ends when it is released, when its MaxHold has passed, or with its session.
//
// # Checking a plain mutex
//
// A plain mutex is one name that sessions acquire exclusively, for themselves, and then release or
// lose. To verify I1 to I3 for it (see Invariants in doc.go), read:
//
//	apply.go    runAll                       each command is followed by handOver
//	acquire.go  acquire, admit, checkSpec    a new request is granted only if it fits
//	lock.go     fits, take, leave            its hold is counted until it ends
//	mutex.go    fitsExclusive                it fits only if the lock has no hold (I1)
//	grant.go    grantAll, addHold            each new hold is counted, and gets a token
//	            release, endGrant, endHold   a hold that ends wakes the queue
//	token.go    newToken                     tokens come from a counter that only rises (I3)
//	queue.go    park, refuseWaiter           a waiter that gives up wakes the queue too
//	            handOver, grantQueue         the first waiter is granted if it fits (I2)
//	expiry.go   sweep, expire                deadlines end holds and waits in the same way
//
// firstInLine finds the first waiter, and grant_reentry.go adds grants to an existing hold. abandon
// ends a canceled acquire's wait or grant, and endSession all of a session's. Two things delay a
// handover: a waiter's lost connection (queue_absence.go), and the end of an entry's budget of
// steps, after which later entries continue it (stepLimits).
//
// Where an acquire or a release meets another feature, a comment names one of three contracts. You
// need not follow these calls:
//
//	not plain  A branch that a plain mutex never takes.
//	hook       Keeps a feature's records: see hooks.go. It never begins or ends a hold, or lowers
//	           the token counter. If it ends a wait, it wakes the queue.
//	veto       A hook that can refuse or delay a request, but never grant one. The feature wakes
//	           the queue when the delay ends.
//
// Timings and the methods named note* only report. A quota can refuse a request or end a session.
//
// Other features also grant, and each has its own check for I1: convert, applyWrite, pass,
// resumeAsGuest, keyspaceLocks.Enter, keepHold, carry and passerFor. Their holds are counted like
// any other, so they exclude a plain request.

// fitsExclusive reports whether the name has no holds (I1).
func (l *lock) fitsExclusive() bool {
	//fault:second-holder true
	return l.holds == 0
}
