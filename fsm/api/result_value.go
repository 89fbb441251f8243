package api

// These methods name the meanings of Result.Value. A result does not record its op, so the caller
// must know which one applies.

// Includes reports whether a successful OpAcquire with Need was granted Command.Specs[i].
func (r *Result) Includes(i int) bool { return r.Value&(1<<i) != 0 }

// BlockSize returns how many tokens, from Token on, a successful OpAcquire with Cache has reserved.
// It is 0 if the grant is not cached.
func (r *Result) BlockSize() uint32 { return uint32(r.Value) }

// WasRecalled reports whether the grant of a successful OpKeep was already recalled.
func (r *Result) WasRecalled() bool { return r.Value != 0 }

// Urgent reports, for the OutcomeRecall of a cached grant, whether a request needs to know now if
// the grant is in use.
func (r *Result) Urgent() bool { return r.Value != 0 }

// LastEvent returns the session's last event, after a successful OpRenew or OpAttach.
func (r *Result) LastEvent() EventID { return EventID(r.Value) }

// Forced returns how many grants a successful OpForce has ended, or 1 if it has ended a wait.
func (r *Result) Forced() int { return int(r.Value) }

// Level returns the state's feature level after a successful OpLevel. For StatusLevel, it returns
// the level that supports the command, or 0 if none is known to.
func (r *Result) Level() Level { return Level(r.Value) }

// Requested returns, for StatusLimit, the amount that would exceed the limit.
func (r *Result) Requested() uint64 { return r.Value }

// RejectedPosition returns, for StatusBusy because of Command.MaxWaiters, the position in the queue
// that the acquire would have had.
func (r *Result) RejectedPosition() uint32 { return uint32(r.Value) }

// SemaphoreLimit returns, for StatusLimitConflict, the limit with which the semaphore is in use.
func (r *Result) SemaphoreLimit() Permits { return Permits(r.Value) }
