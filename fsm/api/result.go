package api

import "strconv"

// Status says how a command ended. If one of its names caused a refusal, Result.Blamed says which.
type Status uint8

const (
	_ Status = iota
	// StatusOK: the command succeeded.
	StatusOK
	// StatusQueued: the acquire is waiting, at Result.QueuePosition; its outcome follows as an
	// event.
	StatusQueued
	// StatusBusy: the name is not free, and the acquire does not wait. See
	// Result.RejectedPosition and, for a tick, Result.Tick.
	StatusBusy
	// StatusTimeout: the wait timed out.
	StatusTimeout
	// StatusAbandoned: withdrawn by OpAbandon.
	StatusAbandoned
	// StatusNotHeld: the session does not hold this grant, or no longer does.
	StatusNotHeld
	// StatusMaxHold: the grant was lost because its deadline passed.
	StatusMaxHold
	// StatusForced: the grant was lost because an operator released it or the backend lost it.
	StatusForced
	// StatusSessionGone: the session has ended, is fenced, or never existed.
	StatusSessionGone
	// StatusOldSeq: the seq is settled and not waiting; nothing was done.
	StatusOldSeq
	// StatusSeqReused: a different command had the same seq; the session was ended: see
	// fsm/session.go.
	StatusSeqReused
	// StatusBadSecret: the secret is wrong; nothing was done.
	StatusBadSecret
	// StatusLimit: Result.Requested would exceed the limit Result.Limit. See also Result.Allowance.
	StatusLimit
	// StatusInvalid: the command is malformed; Result.Limit might say which field.
	StatusInvalid
	// StatusKindConflict: the name is in use as the other kind.
	StatusKindConflict
	// StatusModeConflict: the owner holds the name in another mode.
	StatusModeConflict
	// StatusLevel: the backend does not support the command. See Result.RequiredLevel and
	// Result.Advice.
	StatusLevel
	// StatusLimitConflict: the semaphore has a different limit, Result.SemaphoreLimit.
	StatusLimitConflict
	// StatusBadBeneficiary: session Command.For does not exist, or the secret is wrong. The
	// response does not say which.
	StatusBadBeneficiary
	// StatusLate: the command arrived after its Expires, or an external store did not serve it in
	// time; nothing was done. See Result.Advice.
	StatusLate
	// StatusDeadlock: the acquire would wait forever. It has a Result.Cycle, except in the response
	// to a retry. It can also end a wait.
	StatusDeadlock
	// StatusNotDue: the tick has nothing to do. Result.Tick says why.
	StatusNotDue
	// StatusBadTick: the tick's schedule or time is wrong. Result.Tick says how.
	StatusBadTick
	// StatusEnding: the grant is lost because the cluster is about to end. Unlike after other
	// losses, the session still has it, and must release it once its work has stopped.
	StatusEnding
	statusEnd
)

// Known reports whether this build has the status. A newer node can send others to its clients.
func (s Status) Known() bool { return s > 0 && s < statusEnd }

// String returns the status as it appears in logs, metrics and test data.
func (s Status) String() string {
	if s.Known() {
		return statusNames[s]
	}
	return "status " + strconv.Itoa(int(s))
}

var statusNames = [statusEnd]string{
	StatusOK:           "ok",
	StatusQueued:       "queued",
	StatusBusy:         "busy",
	StatusTimeout:      "timeout",
	StatusAbandoned:    "abandoned",
	StatusNotHeld:      "not_held",
	StatusMaxHold:      "max_hold",
	StatusForced:       "forced",
	StatusSessionGone:  "session_gone",
	StatusOldSeq:       "old_seq",
	StatusSeqReused:    "seq_reused",
	StatusBadSecret:    "bad_secret",
	StatusLimit:        "limit",
	StatusInvalid:      "invalid",
	StatusKindConflict: "kind_conflict",
	StatusModeConflict: "mode_conflict",
	StatusLevel:        "level",

	StatusLimitConflict:  "limit_conflict",
	StatusBadBeneficiary: "bad_beneficiary",
	StatusLate:           "late",
	StatusDeadlock:       "deadlock",
	StatusNotDue:         "not_due",
	StatusBadTick:        "bad_tick",
	StatusEnding:         "ending",
}

// A Result is the response to one command. Results are comparable with ==.
//
// Its fields are what many ops have in common. Everything else has a method, such as QueuePosition
// or Cycle, which the comment of each [Op] and [Status] names.
type Result struct {
	Status Status
	// Interrupted marks the end of a wait during which the session was disconnected. Such a wait
	// might have been overtaken, or have timed out on a free lock.
	Interrupted bool
	Limit       LimitID // StatusLimit, StatusInvalid
	Order       uint32  // position among its entry's outcomes, from 1
	At          Instant // machine time at which the command was applied
	Index       Index   // the entry that produced the result

	Session SessionID // OpOpen, OpAttach, OpRenew
	Term    Term      // OpTakeover
	Grant   GrantID   // OpAcquire, OpExtend; a loss
	// Token is the first granted name's token: in the order of Command.Specs for OpAcquire, and in
	// name order for OpExtend, OpRelease and a loss.
	Token Token
	Rest  Tokens  // OpAcquire, OpWrite: the remaining names' tokens, in order
	Until Instant // when MaxHold ends the grant; 0 means never
	Count uint32  // StatusOK: the grants that the first name's hold has now

	// No result has more than a few details, and every result is stored and copied often. So the
	// methods share position, value and body, and two of them borrow Count and Rest.
	position uint32
	value    uint64
	body     string

	blocker string // not replicated: see Blocker
}

// RawDetails are the fields of a Result that its methods interpret, under their names in
// docs/internals/formats.md.
type RawDetails struct {
	Position uint32
	Value    uint64
	Body     string
}

// Raw returns the result's details without their meaning, for code that measures, prints or
// compares the results of all ops.
func (r *Result) Raw() RawDetails { return RawDetails{r.position, r.value, r.body} }

// OutcomeKind is the kind of an Outcome.
type OutcomeKind uint8

const (
	_               OutcomeKind = iota
	OutcomeResponse             // responds to a command in this entry
	OutcomeGranted              // a wait has ended, with any Status
	OutcomeLoss                 // a grant was lost
	OutcomeEnded                // the session has ended
	OutcomeRecall               // a request waits for a grant that accepts recalls
)

// An Outcome is the response to a command, or a notification for a session.
type Outcome struct {
	Kind OutcomeKind
	// Key identifies the command or, for OutcomeGranted and OutcomeRecall, the acquire. OutcomeLoss
	// and OutcomeEnded set only the session.
	Key Key
	// Pos is the command's index in its entry, or -1 unless Kind is OutcomeResponse.
	Pos int
	// Event is nonzero for an event, which the state keeps until it is acknowledged.
	Event  EventID
	Result Result
}
