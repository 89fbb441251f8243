package api

// A refusal's details depend on its status. Each has a function that builds the result, and a
// method that reads it.

// NoSpec is the index of none of a command's specs.
const NoSpec = -1

// Refused returns a refusal that one spec or write caused: see Result.Blame.
func Refused(why Status, index int) Result {
	r := Result{Status: why}
	r.Blame(index)
	return r
}

// Blame records that a refusal was caused by Command.Specs[index] or, for an OpWrite, by
// Command.Writes[index]. NoSpec blames none.
func (r *Result) Blame(index int) { r.position = uint32(index + 1) }

// Blamed returns the index of the spec or write that caused a refusal, or false if none did.
func (r *Result) Blamed() (index int, ok bool) {
	if r.position == 0 || r.Status == StatusOK || r.Status == StatusQueued {
		return NoSpec, false
	}
	return int(r.position) - 1, true
}

// QueueTooLong returns the StatusBusy of an acquire whose position in a queue would have exceeded
// Command.MaxWaiters. blamed is as for Result.Blame.
func QueueTooLong(position uint32, blamed int) Result {
	r := Refused(StatusBusy, blamed)
	r.value = uint64(position)
	return r
}

// RejectedPosition returns the position of QueueTooLong, or 0 for any other StatusBusy.
func (r *Result) RejectedPosition() uint32 { return uint32(r.value) }

// Deadlocked returns the StatusDeadlock of an acquire that would close a cycle of waits. blamed is
// as for Result.Blame.
func Deadlocked(cycle []Link, blamed int) Result {
	r := Refused(StatusDeadlock, blamed)
	r.SetCycle(cycle)
	return r
}

// Cycle returns the waits of a StatusDeadlock, starting and ending at the refused request. It
// returns false for any other status, and after DropCycle.
func (r *Result) Cycle() (cycle []Link, ok bool) {
	if r.Status != StatusDeadlock {
		return nil, false
	}
	return decodeLinks(r.body)
}

// MarkStaysDetached records that the last lock in the cycle of a StatusDeadlock was resumed.
func (r *Result) MarkStaysDetached() { r.value = 1 }

// StaysDetached reports whether the last lock in the cycle of a StatusDeadlock stays held for its
// ticket if the refused request's work fails. A retry can then meet the same cycle.
func (r *Result) StaysDetached() bool { return r.Status == StatusDeadlock && r.value != 0 }

// SetCycle replaces the cycle of a StatusDeadlock.
func (r *Result) SetCycle(cycle []Link) { r.body = encodeLinks(cycle) }

// DropCycle removes the cycle of a StatusDeadlock, which can have 16 KB. It leaves any other result
// unchanged.
func (r *Result) DropCycle() {
	if r.Status == StatusDeadlock {
		r.body = ""
	}
}

// OverLimit returns the StatusLimit of a command that would raise an amount to requested.
func OverLimit(limit LimitID, requested uint64) Result {
	return Result{Status: StatusLimit, Limit: limit, value: requested}
}

// Requested returns, for StatusLimit, the amount that would exceed the limit.
func (r *Result) Requested() uint64 { return r.value }

// An Allowance is one identity's share of a limit.
type Allowance struct {
	Identity string
	Allowed  uint32 // at present: it shrinks as other identities use more
}

// OverQuota is OverLimit for a command that exceeds its identity's share.
func OverQuota(limit LimitID, requested uint64, exceeded Allowance) Result {
	r := OverLimit(limit, requested)
	r.body = exceeded.Identity
	r.Count = exceeded.Allowed
	return r
}

// Allowance returns, for StatusLimit, the share that was exceeded. Its Identity is "" if the limit
// is not per identity, or if all identities together have reached it.
func (r *Result) Allowance() Allowance { return Allowance{Identity: r.body, Allowed: r.Count} }

// LimitConflict returns the StatusLimitConflict of an acquire of a semaphore that is in use with
// another limit.
func LimitConflict(inUse Permits) Result {
	return Result{Status: StatusLimitConflict, value: uint64(inUse)}
}

// SemaphoreLimit returns, for StatusLimitConflict, the limit with which the semaphore is in use.
func (r *Result) SemaphoreLimit() Permits { return Permits(r.value) }

// RequiredLevel returns, for StatusLevel, the feature level that supports the command, or 0 if none
// is known to.
func (r *Result) RequiredLevel() Level { return Level(r.value) }

// SetAdvice adds a sentence for the user to a StatusLevel or a StatusLate.
func (r *Result) SetAdvice(advice string) { r.body = advice }

// Advice returns the sentence of SetAdvice, or "".
func (r *Result) Advice() string { return r.body }
