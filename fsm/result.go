package fsm

import "strconv"

// Status says how a command ended.
type Status uint8

const (
	_ Status = iota
	// StatusOK: done.
	StatusOK
	// StatusQueued: the acquire waits; its outcome follows as an event.
	StatusQueued
	// StatusBusy: not free, and the acquire does not wait.
	StatusBusy
	// StatusTimeout: the wait timed out.
	StatusTimeout
	// StatusAbandoned: withdrawn by OpAbandon.
	StatusAbandoned
	// StatusNotHeld: the session does not have this grant (any more).
	StatusNotHeld
	// StatusMaxHold: a loss; the grant's own deadline passed.
	StatusMaxHold
	// StatusForced: a loss; an operator released it, or the backend has lost it.
	StatusForced
	// StatusSessionGone: there is no such session (any more).
	StatusSessionGone
	// StatusFenced: a later incarnation of the session has taken over.
	StatusFenced
	// StatusOldSeq: the seq is below the mark and not parked; nothing was done.
	StatusOldSeq
	// StatusSeqReused: another command had the same seq; the session was ended.
	StatusSeqReused
	// StatusBadSecret: the secret is wrong; nothing was done.
	StatusBadSecret
	// StatusLimit: Result.Limit is the limit, Result.Value the value that would exceed it. If
	// Result.Body is not empty, it is the identity whose quota that is, and Result.Count what it
	// may have now.
	StatusLimit
	// StatusInvalid: the command is malformed; Result.Limit may say where.
	StatusInvalid
	// StatusKindConflict: the name has the other kind now.
	StatusKindConflict
	// StatusModeConflict: the owner holds the name in another mode.
	StatusModeConflict
	// StatusLevel: the backend does not support this. If Result.Value is not 0, that feature level does.
	StatusLevel
	// StatusLimitConflict: the semaphore has another limit, Result.Value.
	StatusLimitConflict
	// StatusNobody: there is no session Command.For, or the secret is wrong. The answer
	// does not say which.
	StatusNobody
	// StatusGuarded: a guarded name can only be acquired alone, exclusively, and by a session for
	// itself.
	StatusGuarded
	// StatusUnconfirmed: the wait for a guarded name has ended, by its time or by this OpAbandon. It was
	// next, but nobody has said whether the name is free in the other lock service.
	StatusUnconfirmed
	// StatusLate: the command came after its Expires; nothing was done.
	StatusLate
	// StatusDeadlock: the acquire would wait forever. Result.Body says why: see DecodeLinks. It is
	// empty in the answer to a retry.
	StatusDeadlock
	statusEnd
)

// String is the status as in logs, metrics and test data.
func (s Status) String() string {
	if s > 0 && s < statusEnd {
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
	StatusFenced:       "fenced",
	StatusOldSeq:       "old_seq",
	StatusSeqReused:    "seq_reused",
	StatusBadSecret:    "bad_secret",
	StatusLimit:        "limit",
	StatusInvalid:      "invalid",
	StatusKindConflict: "kind_conflict",
	StatusModeConflict: "mode_conflict",
	StatusLevel:        "level",

	StatusLimitConflict: "limit_conflict",
	StatusNobody:        "nobody",
	StatusGuarded:       "guarded",
	StatusUnconfirmed:   "unconfirmed",
	StatusLate:          "late",
	StatusDeadlock:      "deadlock",
}

// A Result is the answer to one command. Results can be compared: equal ones are the same
// answer.
type Result struct {
	Status Status
	// Incarnation is that of an OpResume; else 0.
	Incarnation Incarnation
	At          Instant // machine time at which the command was applied
	Index       Index   // the entry with this answer
	Order       uint32  // place among that entry's outcomes, from 1

	Session SessionID // OpOpen, OpResume; of OpAttach and OpRenew as well
	Term    Term      // OpTakeover
	Grant   GrantID   // OpAcquire, OpExtend; a loss
	// Token is that of the first name that was granted: of OpAcquire in the order of Command.Specs,
	// of OpExtend, OpRelease and a loss in the order of names. Of an OpRelease by a value it is
	// that of the last grant that has ended.
	Token Token
	Rest  Tokens  // OpAcquire: of the further names, in the order of Command.Specs; OpForce: see State.force
	Until Instant // when MaxHold ends the grant; 0 is never
	// Since is 0 unless the name is guarded. Then the grant is only valid until Until - Since after
	// the machine time Since, by real time: it ends also while machine time stands still.
	Since Instant
	Count uint32 // grants of the first name's hold, this one included
	// Position is, for StatusQueued, the position in the longest of the queues, from 1. If an
	// acquire is refused because of one of its names, it is the number of that name, from
	// 1.
	Position uint32

	Limit LimitID // StatusLimit, StatusInvalid
	// Value has a bit for each granted name of Command.Specs if OpAcquire did not need all, the
	// lowest for the first; the requested value for StatusLimit; the place that an acquire would
	// have had in the queue for StatusBusy, if that was beyond Command.MaxWaiters; the semaphore's
	// limit for StatusLimitConflict; the session's last event for OpRenew and OpAttach; the next
	// free seq for OpResume. For an OpRelease by a value it is the number of names that it has
	// released, or with StatusNotHeld, of names that others hold.
	Value uint64
	Body  string // OpKeyspace: see DecodeKeyspaceResponse; StatusDeadlock: see DecodeLinks
}

// OutcomeKind is the kind of an Outcome.
type OutcomeKind uint8

const (
	_               OutcomeKind = iota
	OutcomeResponse             // answers a command of this entry
	OutcomeGranted              // the end of a parked acquire, with any Status
	OutcomeLoss                 // a grant was lost
	OutcomeEnded                // the session has ended
)

// An Outcome is the answer to a command, or an event for a session.
type Outcome struct {
	Kind OutcomeKind
	// Key is that of the command, for OutcomeGranted that of the acquire. Losses and ends
	// only have its Session and Incarnation.
	Key Key
	// Pos is the index of the answered command in its entry; -1 unless Kind is OutcomeResponse.
	Pos int
	// Event is the number of an event, which the state keeps until it is acknowledged; else 0.
	Event  EventID
	Result Result
}
