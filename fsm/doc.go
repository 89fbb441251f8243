// Package fsm implements lockd's lock table as a deterministic state machine.
//
// Use it to implement a backend, or to read a node's log or snapshots. Create a [State] with [New]
// or [Restore], pass it each log entry in order, and read it through a [View], which also writes
// snapshots. Package [api] defines the commands and their results. Applications that only take
// locks use package lockapi.
//
// The input is a log of entries, each a batch of commands with one timestamp. The output of
// [State.Apply] is a list of outcomes: a response to each command, and events for sessions whose
// waits have ended or whose grants were lost.
//
// The state machine has no clock, goroutines, I/O or randomness, and never iterates over a map. Two
// states that have applied the same log therefore write byte-identical snapshots. Anything that
// orders commands can drive it: package cluster uses Raft, and lockapi/mem uses a mutex.
//
// Deadlines are measured in machine time: the leader's clock, as the log records it. It never goes
// backward, and it advances only when an entry is applied (see [Entry]).
//
// Any change to what Apply does with the same bytes needs a new feature level: see
// [api.LevelFirst].
//
// # Example
//
// s2#1 is the command of session 2 with sequence number 1. Real tokens start much higher.
//
//	entry 1  Takeover                       -> ok term=1
//	entry 2  Open nonce=a ttl=10s           -> ok session=1
//	         Open nonce=b ttl=10s           -> ok session=2
//	entry 3  s1#1 Acquire "x" wait forever  -> ok grant=1 token=1
//	         s2#1 Acquire "x" wait forever  -> queued position=1
//	entry 4  s1#2 Release grant=1           -> ok
//	                                        => s2 event 1: #1 granted, token=2
//	entry 5  s2#2 Acquire "y"               -> ok grant=3 token=3
//	entry 6  s2#2 Acquire "y" (retry)       -> ok grant=3 token=3, as of entry 5
//
// The storybooks in test/story show every feature in a similar form, and run as tests.
//
// # The three locks
//
// One command, [api.OpAcquire], takes all three, in one of three modes. They share the queue, the
// tokens, the release and the expiry, and differ in which holds fit together. Each file states its
// lock's rules, and has an example next to it:
//
//	mutex.go      api.Exclusive  one holder; also lists what to read to verify mutual exclusion
//	rwlock.go     api.Shared     any number of readers, while no writer holds the mutex
//	semaphore.go  api.Counted    weights that add up to at most the limit
//
// # Terms
//
//	session      a client's lease: it owns grants and waits, and expires unless renewed
//	identity     the party charged for quotas: a name in the policy, or an address
//	owner        an ID that a client chooses within its session, for re-entry
//	grant        one successful acquire, of one or more names
//	hold         one owner's grants on one lock; for a semaphore, each grant is a hold
//	token        a hold's fencing token, higher than every earlier one
//	waiter       a parked acquire, in the queue of each of its names
//	turn         a waiter's arrival number, which orders it in every queue
//	recall       an event that tells a holder that its lock is wanted
//	event        an outcome that is resent until the session acknowledges it
//	listener     a grant that accepts recalls
//	line         the waiters in a queue that block later ones: not skipped or re-entering
//	value hold   an exclusive hold with a value instead of a session, such as a manual hold
//	guest        a hold acquired under a manual hold, by presenting that hold's key
//	ticket       the credential of a detached grant, which is parked until a worker resumes it
//	placeholder  an etcd key that shows etcd clients a holder or waiter without a key of its own
//	step         the unit of work, counted alike on every node; each entry has a budget of them
//
// A release names a grant by its ID, which is never reused. A delayed release therefore cannot free
// a newer hold.
//
// # Who the holder is
//
// A request belongs to a holder only if it presents that holder's credential. A label, an identity
// or a name in a note describes a holder, and never identifies one.
//
//	credential          the request may
//	session and owner   re-enter the hold, and change or release its grants (State.ownHold)
//	the session secret  attach to the session, and acquire on its behalf (State.sender)
//	Command.Proof       change or release a sessionless grant (State.entitled)
//	Command.Within      store a value, and learn that it is blocked by its own hold (State.proven)
//	JobReport.Proof     report a run whose grant was lost (package internal/jobs)
//	Command.HoldKey     acquire a name that is held manually (request.isGuestOf)
//	a ticket            resume or finish a detached grant (State.presented)
//
// # Exactly-once execution
//
// A session's command is identified by its session and seq. A retry gets the first
// response. A different command with the same seq ends the session, whose grants last until it
// would have expired (State.endCopied).
//
// A session stores responses in WindowSize slots, indexed by seq modulo WindowSize. A command is
// settled once the client reuses its slot or advances its mark past it, and a delayed duplicate of
// a settled command has no effect. An outstanding command blocks no other.
//
// An acquire that must wait gets StatusQueued immediately. It stays queued even if a later command
// takes its slot. The end of the wait is an event and, until the acquire is settled, its response.
//
// # Where to look
//
// Apply (apply.go) validates a command (api/validate.go), looks for an earlier response
// (session_window.go), and executes it. A file's name begins with its feature:
//
//	apply      the dispatch of commands, and the budget of steps for each entry
//	entry      the encoding of a log entry
//	state      the tables, and the free lists of their rows
//	session    open, attach, renew, fence, close; responses; copied and rolled-back sessions
//	lock       a name in use, its kind, its holders, and its stored value
//	mutex      the exclusive mode
//	rwlock     the shared mode; upgrades and downgrades
//	semaphore  permits, and limits that differ among clients
//	acquire    grant or queue a request, also on behalf of another; withdraw it
//	grant      re-enter, release and extend; MinHold; forced release
//	queue      waiters, handing a lock over, and the waiters that are skipped
//	hooks      where acquires and releases notify the other features
//	expiry     the deadlines of sessions, grants and waits
//	deadlock   detection on arrival, an audit among waiters, and passing a multi-name waiter
//	valuehold  holds that have a value instead of a session, and change by compare-and-set
//	manual     manual holds, and acquires under one's own
//	ticket     detaching a grant, for another process to resume
//	recall     notifying holders that a request waits
//	job        the waits of scheduled jobs; package internal/jobs has their records
//	etcd       etcd clients' keys, with package keyspace
//	quota      what each identity uses; limits.go has the bounds of the whole state
//	token      the counter; the floor, which keeps tokens and IDs rising even if all disks are lost
//	snapshot   writing and reading the state, and backups without credentials
//	restore    replacing a lost cluster, with its sessionless holds; superseding another cluster
//	level      feature levels, for rolling upgrades
//	external   a state that shadows an external store, for the Redis and etcd backends
//	view       what readers see: locks, clients, changes and timings
//	invariant  State.Check
//
// Readers learn whether a name is taken, and why, from api/availability.go.
//
// # Invariants
//
// [State.Check] tests them. Code, tests and docs/internals/properties.md cite them. Rules with
// other letters, such as T3, are in docs/internals/leases.md. A line that begins with "//fault:"
// says how `make faults` breaks the next statement, to check that a test notices.
//
//	I1  A name has one exclusive hold, shared holds or permits, never two of these. A
//	    semaphore's held permits never exceed the lowest limit among its holds. A
//	    manual hold can have one guest alongside it, which is exclusive or has permits.
//	I2  No waiter is grantable: each is disconnected, or needs a name that is held in a
//	    conflicting mode or that an earlier waiter needs. This holds once no handover is
//	    postponed and no session is ending or returning.
//	I3  Tokens never repeat and always increase, across all names.
//	I4  Every grant belongs to one hold of an open session, and every hold has a grant.
//	I5  Every waiter belongs to open sessions, and is in the queue of each of its names.
//	I6  Queues are ordered and served by arrival, except that conversions and a manual hold's
//	    guests come first. An absent or yielding waiter keeps its position, but blocks no
//	    other. A request passes a multi-name waiter that waits for it: see deadlock_pass.go.
//	I7  Every deadline has a timer that is not late, and nothing else has a timer.
//	I8  A session's responses are within its window, and only waiters have StatusQueued.
//	I9  A session's unacknowledged events have no gaps.
//	I10 The etcd keys under NAME/ are in the order in which their owners hold and wait for
//	    NAME: see package keyspace.
//	I11 A stored value was written by a then-current exclusive hold, no older than the hold
//	    that wrote the previous value.
//	I12 Everything that an identity owns is counted in its account, and no account is empty.
//	I13 A run is running only while its grant lasts. A job has one scheduled run at a time. Unless
//	    it is forced, its slot is later than every successful one, and has attempts left. A slot
//	    has at most one success.
//	I14 A grant that accepts recalls belongs to a session, and has been recalled, once, if a request
//	    waits for it. A semaphore's waiters recall only enough grants to cover their permits.
//	I15 The traces of value holds are in log order, and none is older than one that was dropped.
//	I16 A ticket has exactly one grant, which is all of its holds. While it is parked, that grant has
//	    no session, and has a deadline.
package fsm
