package api

// Behalf says whom an acquire, release, extension or detach is for. A node acts on behalf of
// clients that have no connection of their own, such as HTTP clients. The node's session (the
// sender) sequences the command, waits in the queue and receives the event. The grant belongs to
// another session, or to none.
type Behalf uint8

const (
	BehalfSelf    Behalf = iota // the sender
	BehalfNobody                // ReservedSession; requires MaxHold
	BehalfAnother               // Command.For, whose secret is Command.Secret
	behalfEnd
)

// A Secret proves that a client may act for a session. The client passes a random value to the
// backend. Logs, states and forwarded frames contain only its SHA-256, and no view reveals it.
type Secret [32]byte

// A Command is one input to the state machine. The comment of each [Op] lists the fields that it
// uses. The others are zero.
//
// The fields are grouped by the ops that they are mainly for. A command is copied at every stage,
// so the flags are at the edges of their groups, where they share words.
type Command struct {
	// Every command.

	Op Op
	// Identity is the party charged for the command: the client's name in the policy, or its
	// address. It is "" for nodes, operators and programs that embed a node. The serving node sets
	// it in every command and never trusts the client's value. The leader charges the command's
	// cost to it, whichever session the command names. A session's resources are charged to the
	// identity that opened it.
	Identity string
	// Nonce identifies a command that no session numbers. For an OpAcquire on behalf of another, it
	// is the optional idempotency key that lets a retry through another node find the grant while
	// it is held. A Remembered key outlives the grant, so that a delayed duplicate gets
	// StatusNotHeld.
	Nonce Nonce

	// Every command that a session sends.

	Session SessionID
	// Seq is the command's sequence number in its session. OpRenew and OpAttach use a separate
	// sequence of renewal numbers.
	Seq Seq
	// Mark acknowledges the responses to all commands with a lower seq, so that the state can drop
	// them.
	Mark Seq
	// Seen acknowledges the session's events up to and including this one.
	Seen EventID

	// Acquiring: OpAcquire.

	// Specs lists distinct names. Other ops set only their Name.
	Specs []LockSpec
	Owner string // chosen by the client, for re-entry
	// Wait limits the wait: 0 does not wait, and Forever never times out.
	Wait Duration
	// MaxHold limits how long the grant lasts. 0 means no limit.
	MaxHold Duration
	// MinHold keeps the names locked for at least this long after the grant, even if the grant ends
	// earlier. A periodic job then does not run twice because it finished quickly or its client
	// died.
	MinHold Duration
	// Within lists the enclosing grants, from any session, which stay held until the acquire ends.
	// Deadlock detection treats them as the owner's.
	Within []GrantRef
	// Converts is the grant, of the same names, that this one replaces: see fsm/rwlock.go.
	Converts GrantID
	// HoldKey lets the acquire through the manual holds with this key: see fsm/manual.go.
	// The hash is public, so a backend must replace what the client sent with its HashHoldKey.
	HoldKey string
	// Manual makes the acquire take or change a manual hold: see fsm/manual.go.
	Manual *ManualHold
	// Need is how many of the Specs suffice, in order of preference. 0 means all.
	Need uint32
	// MaxWaiters makes the acquire fail instead of wait if one of its queues would become longer
	// than this. 0 means no limit.
	MaxWaiters uint32
	// Salt makes the acquire differ from the same acquire by a copy of its sender. A retry must
	// have the same salt. 0 means none. See endCopied in fsm/session.go.
	Salt uint32
	// Stage is that of the ticket whose key is HoldKey.
	Stage Stage
	// Detect makes the acquire fail with StatusDeadlock if it would wait forever because others
	// wait for what its owner holds. See fsm/deadlock.go. It also applies to an acquire that does
	// not wait, if a grant in Within holds one of its names.
	Detect bool
	// Notify makes the grant, which must belong to a session, accept recalls: see fsm/recall.go.
	Notify bool
	// Resume makes the acquire take over the locks that were detached with HoldKey: see
	// fsm/ticket.go. The status is StatusBusy if another grant has, and StatusNotHeld if the ticket
	// is no longer valid.
	Resume bool

	// Changing or ending a grant or a wait: OpRelease, OpExtend, OpKeep, OpDetach, OpAbandon,
	// OpForce.

	// Void marks the release of a grant that the client never received, so that MinHold does not
	// apply.
	Void bool
	// Frees makes the release of a resumed grant free its locks, and so end its ticket.
	Frees bool
	// Parks makes a release on behalf of another leave a resumed grant's locks to its ticket.
	// Otherwise it frees them, because its node cannot know whether the grant is resumed.
	Parks bool
	// Own marks a BehalfNobody release from a client without rights to the name. The grant must
	// then belong to its Identity, since the proof alone might be stolen.
	Own   bool
	Grant GrantID
	Token Token // of a hold
	// LastToken limits an OpForce to holds with a token up to this one, so that a retry spares
	// later holders. 0 means any.
	LastToken Token
	Target    Seq // of an acquire

	// Acting for a client that has no connection of its own.

	For SessionID // with BehalfAnother, or the session that a node's or an operator's command affects
	// Proof is the credential for a BehalfNobody grant, whose ID is public. The OpAcquire sets it
	// to a random number that no view reveals. An OpRelease, OpExtend or conversion must present
	// the same one, or gets StatusNotHeld. See fsm.State.entitled.
	Proof uint64
	// Expires is the machine time after which the command has no effect (StatusLate). 0 means
	// never.
	Expires Instant
	Behalf  Behalf

	// Sessions: OpOpen, OpAttach, OpClose.

	// Orphaned marks an OpClose that a backend sends for a client that has died or lost its locks.
	// Unlike the client's own, it also closes a fenced session.
	Orphaned bool
	Secret   Secret // of the session or, with BehalfAnother, of session For
	TTL      Duration
	Label    string // the client's display name
	// Observed is the latest Result.At among the session's events and successful responses that the
	// client has received. See isBehind in fsm/session.go.
	Observed Instant

	// Scheduled jobs: OpJob.

	Job *JobReport // with OpAcquire it starts a run, and with OpRelease or OpClose it ends one
	// Clock is the wall-clock time at which a backend received a command with a Job. The backend
	// sets it, and never trusts the client's value. It never decides who holds a lock.
	Clock WallTime

	// Keys and values: OpStore, OpKeyspace, OpWrite.

	Body   string
	Writes []Write
	// Reserve gives the sender's next write to these keys priority over other sessions for
	// fsm.ReservationTime, if one of them is not as expected (StatusBusy).
	Reserve bool

	// The cluster: OpTakeover, OpRecover, OpSupersede, OpLevel.

	// Force lets an OpRecover begin in a state that has been used, if that is empty now.
	Force bool
	Level Level
	Floor Token // raises the counters of tokens and IDs: see fsm/token.go
	Past  *Past // nil means the zero value
}

// A Class is one of the three ways to identify a command.
type Class uint8

const (
	_            Class = iota
	ClassSeq           // by the session's seq; the window keeps the response
	ClassRenewal       // by the session's renewal number; the response is not kept
	ClassNonce         // by a nonce; Key.Session and Key.Seq are its halves
)

// A Key identifies a command, and its response, across all senders.
type Key struct {
	Class   Class
	Session SessionID
	Seq     Seq
}

// Key returns the key that identifies c.
func (c *Command) Key() Key {
	switch class := c.Op.info().class; class {
	case ClassNonce:
		return Key{Class: class, Session: SessionID(c.Nonce.Hi), Seq: Seq(c.Nonce.Lo)}
	default:
		return Key{Class: class, Session: c.Session, Seq: c.Seq}
	}
}

// HasSecret reports whether c carries a secret. A backend must replace it with its SHA-256 before
// it logs or forwards c.
func (c *Command) HasSecret() bool { return c.Op.is(withSecret) || c.Behalf == BehalfAnother }
