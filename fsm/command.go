package fsm

// Kind is the kind of a name. The first use sets it, until the name is idle.
type Kind uint8

const (
	_ Kind = iota
	KindLock
	KindSemaphore
)

// Mode is how a name is held.
type Mode uint8

const (
	_ Mode = iota
	Exclusive
	Shared
	Counted // n permits of a semaphore
)

// Behalf says for whom an acquire, a release or an extension is, if it is not for the
// session that sends it (the sender). A node does so for clients that have no connection
// of their own to the machine, as over HTTP: the node's session numbers the command, waits
// in the queue and gets the event at the end of the wait; the grant belongs to the
// other session, or to nobody.
type Behalf uint8

const (
	BehalfSelf    Behalf = iota // the session that sends it
	BehalfNobody                // ReservedSession; only with MaxHold
	BehalfAnother               // Command.For, whose secret is Command.Secret
	behalfEnd
)

// A LockSpec is one name of an acquire, with its mode.
type LockSpec struct {
	Name    string
	Kind    Kind
	Mode    Mode
	Permits Permits // of a semaphore; else 0
	Limit   Permits // total permits of a semaphore; else 0
}

// A Nonce is a random number that identifies a command without a session, and its answer.
type Nonce struct{ Hi, Lo uint64 }

// Secret proves that a client may act for a session. The client passes a random value to the
// Backend; logs, states and forwarded frames have its SHA-256. It is never shown.
type Secret [32]byte

// A Command is one command to the machine. Op says which fields are used; the others are zero.
type Command struct {
	Op Op

	// Flags and small numbers are together, because each step on the way of a command copies it.

	Behalf Behalf // OpAcquire, OpRelease, OpExtend
	// Detect is for OpAcquire: if it would wait forever, because others wait for what its owner has, it gets
	// StatusDeadlock. See deadlock.go.
	Detect bool
	// Void is for OpRelease: the client never had the grant, so that no MinHold keeps it.
	Void bool
	// Own is for an OpRelease on behalf of nobody: the client has no right to the name, so the grant must
	// belong to its Identity. The proof alone may have been stolen.
	Own bool
	// Reserve is for OpWrite: if a key is not as expected (StatusBusy), the sender's next write of it comes
	// before those of other sessions, for ReservationTime.
	Reserve bool
	Level   Level // OpLevel
	// Need is for OpAcquire: how many of the Wants are enough, in their order of preference. 0 is all.
	Need uint32
	// MaxWaiters is for OpAcquire: if more than so many would wait for one of its names, this one included,
	// it does not wait. 0 is no limit of its own.
	MaxWaiters uint32

	Session     SessionID
	Incarnation Incarnation
	// Seq is the command's number in its session; for OpRenew and OpAttach the
	// number of the renewal, which is another sequence.
	Seq Seq
	// Mark: the client has the answers to all commands with a lower seq, so the machine may
	// delete them.
	Mark Seq
	// Seen acknowledges the session's events up to and with this one.
	Seen EventID

	// Nonce identifies the command for OpOpen, OpAttach, OpRead, OpTakeover, OpResume, OpGuard,
	// OpConfirm, OpRecover and OpLevel. For an OpAcquire on behalf of another it is the idempotency
	// key, by which a repeat through another node finds the grant while it is held; zero is none.
	// If it is Kept, it is also remembered after that: a late copy gets StatusNotHeld.
	Nonce  Nonce
	Secret Secret   // OpOpen, OpAttach, OpResume; BehalfAnother
	TTL    Duration // OpOpen
	Label  string   // OpOpen: a name of the client, for lists
	// Identity is the party that the command is counted for: the client's name in the policy, or its address.
	// It is "" for a node, an operator, and a program that embeds a node. The node that serves the client
	// sets it in every command, and never takes it from the client. The leader charges it for what the command costs,
	// whatever session the command names. What a session has belongs to the identity of its OpOpen.
	Identity string

	// Specs are the names of an OpAcquire, all different. An OpRelease or OpExtend on behalf of
	// another has one, of which only Name is used: the grant must have it.
	Specs []LockSpec
	Owner string // OpAcquire
	// Converts is for OpAcquire: a grant of the same names, whose place the new one takes. See convert.go.
	Converts GrantID
	Wait     Duration // OpAcquire: 0 does not wait, Forever has no timeout
	// MaxHold is for OpAcquire, where 0 is no deadline; for OpExtend, from now; for OpConfirm. For OpRecover it is
	// how long nothing is granted afterwards, and Forever until the recovery's last command.
	MaxHold Duration
	// MinHold is for OpAcquire: if the grant ends earlier than that after it was given, its names
	// stay held by nobody until then. So what should happen once in a while does not happen again
	// because it was done quickly, or because its client died.
	MinHold Duration
	// Within is for OpAcquire: grants, also of others, that are kept until it has ended. For
	// Detect, they are its owner's, too. For OpStore, it has the grant that holds the lock.
	Within []GrantRef

	For SessionID // BehalfAnother; OpForce

	Grant GrantID // OpRelease, OpExtend
	Token Token   // OpForce: only the hold with this token ends; 0 is any
	// LastToken is for OpForce: only holds with a token up to this end; 0 is any. So a repeat does not end
	// those of the next holders.
	LastToken Token
	// Proof is for BehalfNobody. Grants without a session have public numbers, so an OpAcquire says
	// what will prove the right to the grant: a random number, which is never shown. OpRelease,
	// OpExtend and an OpAcquire with Converts have that of the grant, or get StatusNotHeld. See
	// State.entitled.
	Proof  uint64
	Target Seq // OpAbandon; OpForce: the acquire of the session For whose wait ends

	// Expires is for OpWrite, OpStore, OpKeyspace, OpForce and an OpAcquire on behalf of another: after this machine
	// time the command has no effect (StatusLate). 0 is never.
	Expires Instant

	Writes []Write // OpWrite
	Body   string  // OpKeyspace; OpStore; OpRecover: a request that puts keys, values of locks (see State.StoredValues), or ""
	Past   *Past   // OpRecover; nil is the same as a zero one

	Turn  WaiterID // OpConfirm: the waiter, or what was the waiter of the hold
	Since Instant  // OpConfirm
}

// Class is one of the three ways in which commands are numbered.
type Class uint8

const (
	_            Class = iota
	ClassSeq           // by the session's seq; the window has the answer
	ClassRenewal       // by the session's renewal number; the answer is not kept
	ClassNonce         // by a nonce; Key.Session and Key.Seq are its halves
)

// A Key identifies a command, and its answer, among those of all senders.
type Key struct {
	Class       Class
	Incarnation Incarnation
	Session     SessionID
	Seq         Seq
}

// Key identifies c.
func (c *Command) Key() Key {
	switch class := c.Op.about().class; class {
	case ClassNonce:
		return Key{Class: class, Session: SessionID(c.Nonce.Hi), Seq: Seq(c.Nonce.Lo)}
	default:
		return Key{Class: class, Incarnation: c.Incarnation, Session: c.Session, Seq: c.Seq}
	}
}

// HasSecret tells whether c has a secret, which a backend replaces by its SHA-256 before c is
// written to a log or sent to another node.
func (c *Command) HasSecret() bool { return c.Op.is(withSecret) || c.Behalf == BehalfAnother }

// A Check is the last index that the proposer of an entry had applied, and its rolling hash of
// outcomes there. A node with another hash at that index has diverged.
type Check struct {
	Index Index  `json:"index"`
	Hash  uint64 `json:"hash"`
}

// An Entry is one entry of the log: many commands with one timestamp.
type Entry struct {
	// Term is the term in which the proposer stamped Now. If it is not the term of the
	// entry in the log, the commands run, but time does not advance. Otherwise a leader
	// that has lost and regained the leadership could count the time in between, in which
	// another leader has renewed sessions.
	Term     Term
	Now      Instant
	Check    Check
	Commands []Command

	raw  []byte // the encoded Commands, if the entry was decoded
	ends []int  // the end of each
}
