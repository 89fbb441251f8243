package fsm

import (
	"iter"

	"github.com/google/btree"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/fsm/quota"
)

// State is the state of the lock machine. Only Apply changes it, and only one goroutine may
// use it at a time; others can read a View.
//
// Every table is an ordered copy-on-write tree, so that the cost of a View does not depend on
// the size, and equal states write equal snapshots. The objects in the trees are immutable, or
// have the era in which they were made: an object of an earlier era may be in a View, and is
// copied before it changes.
type State struct {
	content
	space *keyspace.State

	// Derived: not in snapshots, rebuilt by Restore. Maps are never iterated.
	era         uint64
	quotas      *quota.Table
	timers      timerHeap
	opens       map[Nonce]SessionID        // nonces of open sessions
	keys        map[keyOf]GrantID          // idempotency keys of grants
	memories    map[keyOf]*memory          // the same as memoriesByEnd
	onBehalf    *btree.BTreeG[*waiter]     // waiters on behalf of others, by session, key, turn
	lines       *btree.BTreeG[*queueEntry] // the same as queues, without the waiters that re-enter the name
	spareLocks  spares[lock]
	spareGrants spares[grant]
	spareEvents spares[event]
	postponed   map[wakeup]bool // what backlog has
	found       found
	lastUsed    *session   // the last session that was looked up
	numbering   *numbering // nil unless another service gives the tokens

	// Scratch of one Apply.
	out     []Outcome
	changes []Change
	watched bool // somebody follows the changes
	awaited bool // see Awaited
	pos     int
	costs   []int      // see Costs
	may     stepLimits // never changed
	steps   int        // of this entry
	pause   int        // when the consequences of a command wait for the next entry
	// foresight is how many holders and waiters may still be looked at to find deadlocks.
	foresight int
	searched  searched
	sought    map[SessionID]*seqIndex // of this entry; never iterated
	unchecked uint64                  // see Unchecked
	wakeups   []wakeup                // for handOver
	rows      []*grant                // the result of namesOf
	probe     probes
	asking    *identity        // that a write or a request to the keyspace is counted for
	asked     keyspace.Request // of runKeyspace
	encoded   []byte           // its answer
	placed    [1]LockSpec      // of places.Enter
	peeked    View             // the result of Peek
}

// content is what a View has, too.
type content struct {
	level   Level
	epoch   Epoch
	applied Index
	term    Term
	now     Instant
	chain   uint64
	recent  [recentChecks]Check // ring of the last chain values

	lastSession SessionID
	lastGrant   GrantID
	lastWaiter  WaiterID
	lastToken   uint64 // counter part of the last token

	guarded  []string // prefixes of guarded names; the slice is replaced, never changed
	recovery recovery
	// reservations of keys that several nodes write, the earliest first; the slice is replaced, never changed
	reservations []reservation

	sessions      *btree.BTreeG[*session]     // by id
	locks         *btree.BTreeG[*lock]        // by name
	grants        *btree.BTreeG[*grant]       // by session, id, name
	parked        *btree.BTreeG[*waiter]      // by sender (the session that sent the acquire), seq
	queues        *btree.BTreeG[*queueEntry]  // by name, turn
	ownerQueues   *btree.BTreeG[*queueEntry]  // derived: the same as queues, by owner, name, turn
	nested        *btree.BTreeG[nestedWait]   // derived: waits within grants, by grant, turn
	placeholders  *btree.BTreeG[*placeholder] // by name, owner, turn
	memoriesByEnd *btree.BTreeG[*memory]      // by the time at which they are forgotten
	stored        *btree.BTreeG[*stored]      // values of locks, by name
	ended         *btree.BTreeG[*endedSession]
	backlog       *btree.BTreeG[*postponed]
}

// probes are reused as search keys, so that a look-up does not allocate. A walk within
// another walk needs its own.
type probes struct {
	session      session
	lock         lock
	grant, hold  grant
	waiter       waiter
	outer, inner queueProbe
	ahead, waits queueProbe // of forecasts
}

type queueProbe struct {
	entry  queueEntry
	waiter waiter
	want   LockSpec
}

const (
	treeDegree   = 32
	recentChecks = 64
)

// from visits the elements of a table that are not less than first.
func from[T any](table *btree.BTreeG[T], first T) iter.Seq[T] {
	return func(yield func(T) bool) { table.AscendGreaterOrEqual(first, yield) }
}

// while lists the elements of a table from first on, as long as they are wanted.
func while[T any](table *btree.BTreeG[T], first T, wanted func(T) bool) (all []T) {
	for e := range from(table, first) {
		if !wanted(e) {
			break
		}
		all = append(all, e)
	}
	return all
}

// New returns the state before the first entry, at the latest feature level.
func New() *State { return NewAt(LevelLatest) }

// NewAt is New at another feature level.
func NewAt(level Level) *State {
	s := &State{
		content: content{
			level:         level,
			epoch:         1,
			sessions:      btree.NewG(treeDegree, func(a, b *session) bool { return a.id < b.id }),
			locks:         btree.NewG(treeDegree, func(a, b *lock) bool { return a.name < b.name }),
			grants:        btree.NewG(treeDegree, grantLess),
			parked:        btree.NewG(treeDegree, parkedLess),
			queues:        btree.NewG(treeDegree, queueLess),
			ownerQueues:   btree.NewG(treeDegree, ownerQueueLess),
			nested:        btree.NewG(treeDegree, nestedLess),
			placeholders:  btree.NewG(treeDegree, placeholderLess),
			memoriesByEnd: btree.NewG(treeDegree, memoryLess),
			stored:        btree.NewG(treeDegree, storedLess),
			ended:         btree.NewG(treeDegree, endedLess),
			backlog:       btree.NewG(treeDegree, postponedLess),
		},
		may:       standardSteps,
		quotas:    newQuotas(),
		memories:  make(map[keyOf]*memory),
		postponed: make(map[wakeup]bool),
		opens:     make(map[Nonce]SessionID),
		keys:      make(map[keyOf]GrantID),
		onBehalf:  btree.NewG(treeDegree, onBehalfLess),
		lines:     btree.NewG(treeDegree, queueLess),
	}
	s.space = keyspace.NewWith(s.quotas)
	s.searched.by = make(map[*identity]int)
	s.sought = make(map[SessionID]*seqIndex)
	s.putSession(&session{id: ReservedSession, incarnation: 1, mark: 1, deadline: instantMax})
	return s
}

// NewAfter returns the state before the first entry of a log that has lost an earlier one. Its
// tokens are greater than last.
func NewAfter(last Token) *State {
	s := New()
	s.epoch, s.lastToken = last.Epoch(), uint64(last)&(1<<tokenCounterBits-1)
	return s
}

// LastToken is the greatest token so far.
func (c *content) LastToken() Token { return makeToken(c.epoch, c.lastToken) }

// Now is machine time as of the last entry.
func (c *content) Now() Instant { return c.now }

// Applied is the index of the last entry; 0 before the first.
func (c *content) Applied() Index { return c.applied }

// Term is that of the last entry in the log.
func (c *content) Term() Term { return c.term }

// Level is the feature level.
func (c *content) Level() Level { return c.level }

// Sizes are the numbers of open sessions (without the reserved one), of held names and of
// parked waits.
func (c *content) Sizes() (sessions, held, waits int) {
	return c.sessions.Len() - 1, c.grants.Len(), c.parked.Len()
}

// session returns a session; nil if there is none. A command asks for that of its sender several times.
func (s *State) session(id SessionID) *session {
	if last := s.lastUsed; last != nil && last.id == id {
		return last
	}
	s.probe.session.id = id
	ss, found := s.sessions.Get(&s.probe.session)
	if found {
		s.lastUsed = ss
	}
	return ss
}

func (s *State) putSession(ss *session) {
	s.sessions.ReplaceOrInsert(ss)
	s.lastUsed = ss
}

// found is the result of the last look-up of a lock. Most commands look up the same name
// several times.
type found struct {
	name string
	lock *lock // nil if the name is idle
}

// lock returns the lock of a name; nil if it is idle.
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

func (s *State) waiter(id SessionID, seq Seq) *waiter {
	s.probe.waiter.sender, s.probe.waiter.seq = id, seq
	w, _ := s.parked.Get(&s.probe.waiter)
	return w
}

// own returns ss or a copy that may be changed in this era. The copy replaces ss in the tree,
// and may already be there if ss was read before.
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
