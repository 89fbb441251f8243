package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// A success's details depend on the op. Each has a function that builds the result or a method that
// sets it, and a method that reads it. A result does not record its op, so the caller must know it.

// Queued returns the response to an acquire that waits, at a 1-based position in the longest of its
// queues.
func Queued(position uint32) Result { return Result{Status: StatusQueued, position: position} }

// QueuePosition returns the position of Queued, or 0 for any other status.
func (r *Result) QueuePosition() uint32 {
	if r.Status != StatusQueued {
		return 0
	}
	return r.position
}

// A SpecSet is a set of indexes in Command.Specs. Bit i stands for index i.
type SpecSet uint64

// Include adds specs to those that an OpAcquire with Need was granted.
func (r *Result) Include(specs SpecSet) { r.value |= uint64(specs) }

// Includes reports whether a successful OpAcquire with Need was granted Command.Specs[i].
func (r *Result) Includes(i int) bool { return r.value&(1<<i) != 0 }

// MarkRecalled records that the grant of an OpKeep was already recalled.
func (r *Result) MarkRecalled() { r.value = 1 }

// WasRecalled reports whether the grant of a successful OpKeep was already recalled.
func (r *Result) WasRecalled() bool { return r.value != 0 }

// MarkKeepsTicket records that an earlier ticket can still resume the locks of an OpDetach.
func (r *Result) MarkKeepsTicket() { r.value = 1 }

// KeepsTicket reports whether an earlier ticket can still resume the locks of a successful
// OpDetach. Otherwise only the new ticket or the deadline can free them.
func (r *Result) KeepsTicket() bool { return r.value != 0 }

// SetDetachedSpec adds a lock to the result of an OpDetach.
func (r *Result) SetDetachedSpec(spec LockSpec) {
	x := codec.Coder[string]{}
	CodeSpec(&x, &spec)
	r.body = string(x.Out)
}

// DetachedSpec returns a lock of a successful OpDetach on behalf of another. The node needs its
// mode for the ticket.
func (r *Result) DetachedSpec() (spec LockSpec) {
	CodeSpec(&codec.Coder[string]{In: r.body, Reads: true}, &spec)
	return spec
}

// Renewed returns the result of a successful OpRenew or OpAttach.
func Renewed(session SessionID, lastEvent EventID) Result {
	return Result{Status: StatusOK, Session: session, value: uint64(lastEvent)}
}

// LastEvent returns the session's last event, after a successful OpRenew or OpAttach.
func (r *Result) LastEvent() EventID { return EventID(r.value) }

// ForcedOut returns the result of an OpForce that has ended this many grants.
func ForcedOut(grants int) Result { return Result{Status: StatusOK, value: uint64(grants)} }

// AddForced adds the grants that an earlier, unfinished OpForce has ended.
func (r *Result) AddForced(grants int) { r.value += uint64(grants) }

// Forced returns how many grants a successful OpForce has ended, or 1 if it has ended a wait.
func (r *Result) Forced() int { return int(r.value) }

// MarkUnfinished records that an OpRecall or OpWindDown has done only as much as one command may.
func (r *Result) MarkUnfinished() { r.position = 1 }

// MarkUnfinishedUpTo is MarkUnfinished for an OpForce. No remaining hold has a token above last.
func (r *Result) MarkUnfinishedUpTo(last Token) {
	r.MarkUnfinished()
	r.Rest = Tokens(last.AppendTo(nil))
}

// Unfinished reports whether a successful OpForce, OpRecall or OpWindDown might have left work. Its
// sender must then send another.
func (r *Result) Unfinished() bool { return r.Status == StatusOK && r.position != 0 }

// UnfinishedUpTo returns the Command.LastToken for the next OpForce, after an unfinished one.
func (r *Result) UnfinishedUpTo() Token { return r.Rest.All()[0] }

// Raised returns the result of a successful OpLevel.
func Raised(to Level) Result { return Result{Status: StatusOK, value: uint64(to)} }

// Level returns the state's feature level after a successful OpLevel.
func (r *Result) Level() Level { return Level(r.value) }

// KeyspaceResult returns the result of an OpKeyspace that has this encoded response.
func KeyspaceResult(response string) Result { return Result{Status: StatusOK, body: response} }

// KeyspaceResponse returns the response to a successful OpKeyspace, for
// fsm.DecodeKeyspaceResponse.
func (r *Result) KeyspaceResponse() string { return r.body }
