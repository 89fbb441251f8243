package api

// Kind is the kind of a name. The first acquire sets it, and it lasts until the name is idle.
type Kind uint8

const (
	_ Kind = iota
	KindLock
	KindSemaphore
	KindPrefix // an exclusive lock on a name and all names below it: see fsm/prefix.go
)

// Mode is how a name is held.
type Mode uint8

const (
	_ Mode = iota
	Exclusive
	Shared
	Counted // n permits of a semaphore
)

// Behalf says whom an acquire, release or extension is for. A node acts on behalf of clients that
// have no connection of their own, such as HTTP clients. The node's session (the sender) sequences
// the command, waits in the queue and receives the event. The grant belongs to another session, or
// to none.
type Behalf uint8

const (
	BehalfSelf    Behalf = iota // the sender
	BehalfNobody                // ReservedSession; requires MaxHold
	BehalfAnother               // Command.For, whose secret is Command.Secret
	behalfEnd
)

// A LockSpec is one name of an acquire, with its mode.
type LockSpec struct {
	Name    string
	Kind    Kind
	Mode    Mode
	Permits Permits // of a semaphore; otherwise 0
	Limit   Permits // total permits of a semaphore; otherwise 0
}

// A Secret proves that a client may act for a session. The client passes a random value to the
// backend. Logs, states and forwarded frames contain only its SHA-256, and no view reveals it.
type Secret [32]byte

// A Command is one input to the state machine. Op determines which fields are used; the rest are
// zero.
type Command struct {
	Op Op

	// Flags and small numbers are packed together, because a command is copied at every stage.

	Behalf Behalf // OpAcquire, OpRelease, OpExtend
	// Detect makes an OpAcquire fail with StatusDeadlock if it would wait forever because others
	// wait for what its owner holds. See fsm/deadlock.go. It also applies to an acquire that does
	// not wait, if a grant in Within holds one of its names.
	Detect bool
	// Void marks an OpRelease of a grant that the client never received, so that MinHold does not
	// apply.
	Void bool
	// Own marks a BehalfNobody OpRelease from a client without rights to the name. The grant must
	// then belong to its Identity, since the proof alone might be stolen.
	Own bool
	// Reserve is for OpWrite: if a key is not as expected (StatusBusy), the sender's next write to
	// it has priority over other sessions for fsm.ReservationTime.
	Reserve bool
	// Notify makes an OpAcquire's grant, which must belong to a session, accept recalls: see
	// fsm/recall.go. For OpRecall, it includes such grants.
	Notify bool
	// Orphaned marks an OpClose that a backend sends for a client that has died or lost its locks.
	// Unlike the client's own, it also closes a fenced session.
	Orphaned bool
	// Force lets an OpRecover begin in a state that has been used, if that is empty now.
	Force bool
	Level Level // OpLevel
	// Need is how many of an OpAcquire's Specs suffice, in order of preference. 0 means all.
	Need uint32
	// MaxWaiters makes an OpAcquire fail instead of wait if one of its queues would become longer
	// than this. 0 means no limit.
	MaxWaiters uint32
	// Cache asks for an OpAcquire's grant to be cached, with a block of this many tokens: BlockMin
	// to BlockMax, or 0 for an ordinary grant. See fsm/cache.go.
	Cache uint32

	Session SessionID
	// Salt makes an OpAcquire differ from the same acquire by a copy of its sender. A retry must
	// have the same salt. 0 means none. See fsm/session_copy.go.
	Salt uint32
	// Seq is the command's sequence number in its session. OpRenew and OpAttach use a separate
	// sequence of renewal numbers.
	Seq Seq
	// Mark acknowledges the responses to all commands with a lower seq, so that the state can drop
	// them.
	Mark Seq
	// Seen acknowledges the session's events up to and including this one.
	Seen EventID

	// Nonce identifies an OpOpen, OpAttach, OpRead, OpTakeover, OpGuard, OpConfirm, OpRecover,
	// OpSupersede or OpLevel. For an OpAcquire on behalf of another, it is the optional idempotency
	// key that lets a retry through another node find the grant while it is held. A Remembered key
	// outlives the grant, so that a delayed duplicate gets StatusNotHeld.
	Nonce  Nonce
	Secret Secret   // OpOpen, OpAttach; BehalfAnother
	TTL    Duration // OpOpen
	Label  string   // OpOpen: the client's display name
	// Identity is the party charged for the command: the client's name in the policy, or its
	// address. It is "" for nodes, operators and programs that embed a node. The serving node sets
	// it in every command and never trusts the client's value. The leader charges the command's
	// cost to it, whichever session the command names. A session's resources are charged to the
	// identity that opened it.
	Identity string

	// Specs lists the distinct names of an OpAcquire. An OpRelease or OpExtend on behalf of another
	// has one, with only Name set, which the grant must include.
	Specs []LockSpec
	Owner string // OpAcquire
	// Converts is the grant, of the same names, that an OpAcquire replaces. See
	// fsm/grant_convert.go.
	Converts GrantID
	// Wait limits an OpAcquire's wait: 0 does not wait, and Forever never times out. In an OpOpen
	// for a backend whose sessions do not expire, it is how long a grant waits for a paused client,
	// and is not encoded.
	Wait Duration
	// MaxHold limits how long a grant lasts: for OpAcquire (0 means no limit), OpExtend (from now)
	// and OpConfirm. For OpRecover it is the grace period, and Forever in all but the last command.
	MaxHold Duration
	// MinHold keeps an OpAcquire's names locked for at least this long after the grant, even if the
	// grant ends earlier. A periodic job then does not run twice because it finished quickly or its
	// client died.
	MinHold Duration
	// Within lists an OpAcquire's enclosing grants, from any session, which stay held until the
	// acquire ends. Deadlock detection treats them as the owner's. For OpStore, it includes the
	// grant that holds the lock.
	Within []GrantRef

	For SessionID // BehalfAnother; OpForce; OpDisconnect; OpReclaim

	Grant GrantID // OpRelease, OpExtend, OpKeep
	// Token is a cached grant's current token for OpKeep. It limits an OpForce to the hold with
	// this token, unless it is 0.
	Token Token
	// LastToken limits an OpForce to holds with a token up to this one, so that a retry spares
	// later holders. 0 means any.
	LastToken Token
	// Proof is the credential for a BehalfNobody grant, whose ID is public. The OpAcquire sets it
	// to a random number that no view reveals. An OpRelease, OpExtend or conversion must present
	// the same one, or gets StatusNotHeld. See fsm.State.entitled. For OpDisconnect, it identifies
	// an attach.
	Proof  uint64
	Target Seq // OpAbandon, OpReclaim: the acquire to withdraw; OpForce: the waiting acquire of session For

	// Expires is the machine time after which the command has no effect (StatusLate). 0 means
	// never. It applies to OpWrite, OpStore, OpKeyspace, OpForce and an OpAcquire on behalf of
	// another.
	Expires Instant

	Writes []Write // OpWrite
	Body   string  // OpKeyspace; OpStore; OpRecover: a keyspace request, fsm.State.Inheritance, or ""
	Past   *Past   // OpRecover, OpSupersede; nil means the zero value

	Turn  WaiterID // OpConfirm: the waiter, or the hold's former waiter
	Since Instant  // OpConfirm

	Job *JobReport // OpJob; with OpAcquire it starts a run, and with OpRelease or OpClose it ends one
	// Clock is the wall-clock time at which a backend received a command with a Job. The backend
	// sets it, and never trusts the client's value. It never decides who holds a lock.
	Clock WallTime
	// Floor makes an OpTakeover, OpRecover or OpSupersede raise the counters of tokens and IDs:
	// see fsm/token_floor.go.
	Floor Token
	// Observed is, for an OpAttach, the latest Result.At among the session's events and successful
	// responses that the client has received. See fsm/session_rollback.go.
	Observed Instant
	// HoldKey lets an OpAcquire through the manual holds with this key: see fsm/manual_guest.go and
	// fsm/prefix_gate.go. The hash is public, so a backend must replace what the client sent with
	// its HashHoldKey.
	HoldKey string
	// Manual makes an OpAcquire take or change a manual hold: see fsm/manual_hold.go.
	Manual *ManualHold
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
