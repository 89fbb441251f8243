package fsm

import (
	"iter"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// State is the lock state machine. Only Apply changes it. It is not safe for concurrent use; other
// goroutines read a View.
//
// Every table is an ordered copy-on-write tree, so a View costs O(1) and equal states write equal
// snapshots. Each object in the trees is either immutable or tagged with the era in which it was
// created. An object from an earlier era might be in a View, and is copied before it is modified.
type State struct {
	content
	space         *keyspace.State
	jobTable      *jobs.Table
	externalStore bool // see NewForExternalStore; not in snapshots

	// Derived: not in snapshots, rebuilt by Restore. Maps are never iterated.
	era          uint64
	lastStamped  api.Index // see LastStamped
	quotas       *quota.Table
	terms        termsCache
	timers       timerHeap
	sessionByID  map[api.SessionID]*session     // index of sessions: a search there misses the cache at each step
	opens        map[api.Nonce]api.SessionID    // nonces of open sessions
	keys         map[idempotencyKey]api.GrantID // idempotency keys of grants
	tombstones   map[idempotencyKey]*tombstone  // index of tombstonesByEnd
	onBehalf     ordered.Tree[*waiter]          // waiters on behalf of others, by session, key, turn
	guests       ordered.Tree[*queueEntry]      // waiters with a hold key, by name, key, turn
	audited      ordered.Tree[*waiter]          // waiters with Command.Detect, by turn
	waitingTicks ordered.Tree[waitingTick]      // by job, sender, seq
	unrecalled   ordered.Tree[heldName]         // the names of the listeners that were not recalled
	demands      demands                        // of the semaphores
	spareLocks   spares[lock]
	spareGrants  spares[grant]
	spareEvents  spares[event]
	postponed    map[wakeup]bool // backlog as a set
	found        found
	granted      [recentGrants]*lock // see recentLock
	lastUsed     *session            // the last session that was looked up
	numbering    *numbering          // nil unless an external store issues the tokens

	recordsRefusals bool      // see RecordRefusals
	timeouts        []Refusal // see noteTimeout

	// Scratch space for one Apply.
	out      []api.Outcome
	changes  []api.Change
	timings  Timings
	unserved []UnservedWait
	refusals []Refusal
	watched  bool       // see Watch
	awaited  bool       // see Awaited
	costs    []int      // see Costs
	command  int        // 1 + the position of the command that is running, or 0
	expiring Expiry     // see Expiring
	budget   stepLimits // never modified
	steps    int        // of this entry
	pause    int        // the step count at which remaining work is deferred
	// visitsLeft is how many more holders and waiters deadlock detection may visit.
	visitsLeft      int
	searched        searched
	seqIndexes      map[api.SessionID]*seqIndex // of this entry; never iterated
	unchecked       uint64                      // see Unchecked
	wakeups         []wakeup                    // for handOver
	rows            []*grant                    // the result of namesOf
	probe           probes
	chargedTo       *identity        // charged for the current write or keyspace request
	keyspaceRequest keyspace.Request // of runKeyspace
	encoded         []byte           // its encoded response
	keyspaceSpec    [1]api.LockSpec  // of keyspaceLocks.Enter
	peeked          View             // the result of Peek
	peekedSpace     keyspace.View    // its keyspace
}

// content is the part of a State that a View shares.
type content struct {
	level   api.Level
	applied api.Index
	term    api.Term
	now     api.Instant
	chain   uint64
	recent  [recentChecks]Check // ring of the last chain values

	lastSession api.SessionID
	lastGrant   api.GrantID
	lastWaiter  api.WaiterID
	lastToken   api.Token
	floor       api.Token // see Floor
	gaps        []Gap     // replaced, never modified

	used     bool // see acceptsRecovery
	recovery recovery
	winding  windDown
	audit    audit
	traces   traces
	// reservations of contended keys, earliest first; replaced, never modified
	reservations []reservation

	sessions        ordered.Tree[*session]     // by id
	locks           ordered.Tree[*lock]        // by name
	grants          ordered.Tree[*grant]       // by session, id, name
	parked          ordered.Tree[*waiter]      // by sender (the session that sent the acquire), seq
	queues          ordered.Tree[*queueEntry]  // by name, turn
	ownerQueues     ordered.Tree[*queueEntry]  // derived: queues by owner, name, turn
	lines           ordered.Tree[*queueEntry]  // derived: queues without re-entering and skipped waiters
	nested          ordered.Tree[nestedWait]   // derived: nested waits by grant, turn
	placeholders    ordered.Tree[*placeholder] // by name, owner, turn
	tombstonesByEnd ordered.Tree[*tombstone]   // by expiry
	stored          ordered.Tree[*stored]      // stored values, by name
	jobs            ordered.Tree[*jobs.Job]    // by name; only jobTable changes it
	ended           ordered.Tree[*endedSession]
	disconnections  ordered.Tree[*disconnection]  // by session
	presenceUpdates ordered.Tree[*presenceUpdate] // by session
	listeners       ordered.Tree[*listener]       // by session, grant
	tickets         ordered.Tree[*ticket]         // by hash
	backlog         ordered.Tree[*postponed]
}

// probes are reusable search keys, so that a lookup does not allocate. A nested walk needs its own.
type probes struct {
	lock         lock
	grant, hold  grant
	waiter       waiter
	outer, inner queueProbe
	ahead, waits queueProbe // for deadlockSearch
}

type queueProbe struct {
	entry  queueEntry
	waiter waiter
	spec   api.LockSpec
}

const recentChecks = 64

// from visits the elements of a table that are not less than first.
func from[T any](table ordered.Tree[T], first T) iter.Seq[T] {
	return func(yield func(T) bool) { ordered.AscendFrom(table, first, yield) }
}

// while returns the consecutive wanted elements of a table, starting at first.
func while[T any](table ordered.Tree[T], first T, wanted func(T) bool) (all []T) {
	for e := range from(table, first) {
		if !wanted(e) {
			break
		}
		all = append(all, e)
	}
	return all
}

// New returns the state before the first entry, at the latest feature level.
func New() *State { return NewAt(api.LevelLatest) }

// NewAt is like New, at the given feature level.
func NewAt(level api.Level) *State {
	s := &State{
		content: content{
			level:           level,
			lastToken:       tokenStart,
			sessions:        ordered.New(func(a, b *session) bool { return a.id < b.id }),
			locks:           ordered.New(func(a, b *lock) bool { return a.name < b.name }),
			grants:          ordered.New(grantLess),
			parked:          ordered.New(parkedLess),
			queues:          ordered.New(queueLess),
			ownerQueues:     ordered.New(ownerQueueLess),
			lines:           ordered.New(queueLess),
			nested:          ordered.New(nestedLess),
			placeholders:    ordered.New(placeholderLess),
			tombstonesByEnd: ordered.New(tombstoneLess),
			stored:          ordered.New(storedLess),
			ended:           ordered.New(endedLess),
			disconnections:  ordered.New(disconnectionLess),
			presenceUpdates: ordered.New(presenceUpdateLess),
			listeners:       ordered.New(listenerLess),
			tickets:         ordered.New(ticketLess),
			backlog:         ordered.New(postponedLess),
		},
		budget:       standardSteps,
		quotas:       quota.New(),
		terms:        make(termsCache),
		tombstones:   make(map[idempotencyKey]*tombstone),
		postponed:    make(map[wakeup]bool),
		sessionByID:  make(map[api.SessionID]*session),
		opens:        make(map[api.Nonce]api.SessionID),
		keys:         make(map[idempotencyKey]api.GrantID),
		onBehalf:     ordered.New(onBehalfLess),
		guests:       ordered.New(guestLess),
		audited:      ordered.New(turnLess),
		waitingTicks: ordered.New(waitingTickLess),
		unrecalled:   ordered.New(heldNameLess),
		demands:      make(demands),
	}
	s.space = keyspace.NewWith(s.quotas)
	s.jobTable = jobs.NewTable((*jobMachine)(s), s.quotas)
	s.jobs = s.jobTable.All
	s.searched.by = make(map[*identity]int)
	s.seqIndexes = make(map[api.SessionID]*seqIndex)
	s.putSession(&session{id: api.ReservedSession, mark: 1, deadline: api.InstantMax})
	return s
}

// NewAfter returns the initial state of a log that replaces a lost one. Its tokens are higher than
// last.
func NewAfter(level api.Level, last api.Token) *State {
	s := NewAt(level)
	s.lastToken = last
	return s
}

// LastToken returns the token counter. Every later token is higher.
func (c *content) LastToken() api.Token { return c.lastToken }

// Now returns the machine time of the last entry.
func (c *content) Now() api.Instant { return c.now }

// Applied returns the index of the last entry, or 0 before the first.
func (c *content) Applied() api.Index { return c.applied }

// Term returns the log term of the last entry.
func (c *content) Term() api.Term { return c.term }

// Level returns the feature level.
func (c *content) Level() api.Level { return c.level }

// Sizes returns the numbers of open sessions (excluding ReservedSession), held names and waits.
func (c *content) Sizes() (sessions, held, waits int) {
	return c.sessions.Len() - 1, c.grants.Len(), c.parked.Len()
}

// session returns a session, or nil. It caches the result, since a command looks up its sender
// several times.
func (s *State) session(id api.SessionID) *session {
	if last := s.lastUsed; last != nil && last.id == id {
		return last
	}
	ss, found := s.sessionByID[id]
	if found {
		s.lastUsed = ss
	}
	return ss
}

// Label returns the name of an open session's client, or "". It works even after Apply has
// panicked.
func (s *State) Label(id api.SessionID) string {
	if ss := s.sessionByID[id]; ss != nil {
		return ss.label
	}
	return ""
}

func (s *State) putSession(ss *session) {
	s.sessions.ReplaceOrInsert(ss)
	s.sessionByID[ss.id] = ss
	s.lastUsed = ss
}

// found caches the last lock lookup. Most commands look up the same name several times.
type found struct {
	name string
	lock *lock // nil if the name is idle
}

// lock returns a name's lock, or nil if the name is idle.
func (s *State) lock(name string) *lock {
	if s.found.name != name {
		s.probe.lock.name = name
		l, _ := s.locks.Get(&s.probe.lock)
		s.found = found{name, l}
	}
	return s.found.lock
}

// putLock adds a lock to the tree, or replaces an older copy of it.
func (s *State) putLock(l *lock) (replaced bool) {
	s.found = found{l.name, l}
	_, replaced = s.locks.ReplaceOrInsert(l)
	return replaced
}

func (s *State) waiter(id api.SessionID, seq api.Seq) *waiter {
	s.probe.waiter.sender, s.probe.waiter.seq = id, seq
	w, _ := s.parked.Get(&s.probe.waiter)
	return w
}

// own returns ss, or a copy that may be modified in this era. The copy replaces ss in the tree, and
// might already be there if ss is stale.
func (s *State) own(ss *session) *session {
	if ss.era == s.era {
		return ss
	}
	if current := s.session(ss.id); current.era == s.era {
		return current
	}
	c := ss.clone()
	c.era = s.era
	s.putSession(c)
	return c
}

// ownLock is own for locks.
func (s *State) ownLock(l *lock) *lock {
	if l.era == s.era {
		return l
	}
	if current := s.lock(l.name); current.era == s.era {
		return current
	}
	c := *l
	c.era, c.holders = s.era, l.holders.clone()
	s.putLock(&c)
	return &c
}

// sparesMax is how many objects are kept for reuse: enough for the commands of one entry.
const sparesMax = 1024

// spares is a free list of locks, grants or events, which are nearly all that the state allocates.
// Only objects of the current era may be reused; older ones might be in a View.
type spares[T any] []*T

// put keeps an object that was deleted from its trees. Its fields stay readable until the next
// take.
func (p *spares[T]) put(v *T) {
	if len(*p) < sparesMax {
		*p = append(*p, v)
	}
}

// take returns an object to be overwritten.
func (p *spares[T]) take() *T {
	n := len(*p)
	if n == 0 {
		return new(T)
	}
	v := (*p)[n-1]
	*p = (*p)[:n-1]
	return v
}
