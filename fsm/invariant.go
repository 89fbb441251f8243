package fsm

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Check returns an error that cites a violated invariant, or nil. It walks the whole state, and is
// meant for tests and Restore.
func (s *State) Check() (err error) {
	broken := func(format string, args ...any) bool {
		if err == nil {
			err = fmt.Errorf("fsm: "+format, args...)
		}
		return false
	}
	c := &checker{s: s, broken: broken, tokens: make(map[api.Token]*grant, s.locks.Len())}
	s.locks.Ascend(c.lock)
	s.grants.Ascend(c.grant)
	s.queues.Ascend(c.entry)
	c.endQueue()
	s.parked.Ascend(c.parked)
	s.sessions.Ascend(c.session)
	s.disconnections.Ascend(c.disconnection)
	s.presenceUpdates.Ascend(c.presenceUpdate)
	if c.grants != s.grants.Len() || c.keys != len(s.keys) {
		broken("I4: %d grants, of which names know %d; %d keys of %d", s.grants.Len(), c.grants, len(s.keys), c.keys)
	}
	if c.entries != s.queues.Len() || c.waiting != s.queues.Len() || s.ownerQueues.Len() != s.queues.Len() ||
		c.onBehalf != s.onBehalf.Len() {
		broken("I5: parked acquires have %d queue entries, locks count %d, queues have %d; %d of %d on behalf of others",
			c.entries, c.waiting, s.queues.Len(), s.onBehalf.Len(), c.onBehalf)
	}
	c.guests()
	c.tickets()
	c.listeners()
	c.demands()
	c.etcdKeys()
	c.timers()
	if len(s.opens) != s.sessions.Len()-1 {
		broken("I9: %d nonces of %d sessions", len(s.opens), s.sessions.Len()-1)
	}
	if len(s.sessionByID) != s.sessions.Len() {
		broken("I9: %d of %d sessions are indexed", len(s.sessionByID), s.sessions.Len())
	}
	if len(s.tombstones) != s.tombstonesByEnd.Len() {
		broken("%d of %d tombstones are indexed", len(s.tombstones), s.tombstonesByEnd.Len())
	}
	for m := range s.tombstonesByEnd.Ascend {
		if _, held := s.keys[m.idempotencyKey]; held && m.until > s.now {
			broken("idempotency key %v has both a tombstone and a grant", m.key)
		}
	}
	if len(s.postponed) != s.backlog.Len() {
		broken("I2: %d of %d postponed wakeups are known", len(s.postponed), s.backlog.Len())
	}
	c.stored()
	c.traces()
	c.jobs()
	c.accounts()
	if len(s.wakeups) > 0 {
		broken("I2: %d wakeups are left", len(s.wakeups))
	}
	return err
}

type checker struct {
	s      *State
	broken func(format string, args ...any) bool
	tokens map[api.Token]*grant // the first grant of each hold
	grants int                  // counted by lock
	last   *grant               // the previous grant, in ID order
	keys   int                  // idempotency keys of grants
	timed  int                  // deadlines that need a timer

	ticketed int // rows that name a ticket

	entries  int    // queue entries, counted by waiter
	waiting  int    // queue entries, counted by lock
	onBehalf int    // waiters on behalf of others
	queue    string // the name of the current queue
	length   uint32 // of the queue so far
	since    api.Instant
}

// lock counts the holds of a name, and compares the result with its fields.
func (c *checker) lock(l *lock) bool {
	if !api.ValidName(l.name) || l.kind < api.KindLock || l.kind > api.KindSemaphore {
		return c.broken("I1: lock %q of kind %d", l.name, l.kind)
	}
	if l.isIdle() && !c.s.postponed[wakeup{name: l.name}] {
		return c.broken("I2: %q is idle and not forgotten", l.name)
	}
	semaphore := l.kind == api.KindSemaphore
	if !l.isIdle() && semaphore != c.s.usesPermits(l) || semaphore && l.shown {
		return c.broken("I1: the kind of %q does not match its use", l.name)
	}
	counted := lock{name: l.name, kind: l.kind, limit: l.limit, tally: tally{waiting: l.waiting}}
	ok, depth := true, uint32(0)
	var last *grant
	l.holders.each(nil, func(g *grant) bool {
		if last != nil && (g.mode == api.Counted || !sameHold(last, g)) {
			ok, depth = c.depth(last, depth), 0
		}
		depth++
		ok = ok && c.held(&counted, g, last)
		last = g
		return ok
	})
	if !ok || last != nil && !c.depth(last, depth) {
		return false
	}
	if counted.tally != l.tally || counted.limit != l.limit ||
		!slices.Equal(counted.limitUses(), l.limitUses()) {
		return c.broken("I1: %q counts %+v of %d, and has %+v of %d", l.name, l.tally, l.limit, counted.tally, counted.limit)
	}
	c.waiting += int(l.waiting)
	return true
}

// depth checks a hold's stored grant count.
func (c *checker) depth(g *grant, counted uint32) bool {
	return g.depth() == counted || c.broken("I4: a hold of %q counts %d grants of %d", g.name, g.depth(), counted)
}

// held adds a grant to its lock's counts. last is the previous grant.
func (c *checker) held(counted *lock, g, last *grant) bool {
	l := counted
	again := last != nil && g.mode != api.Counted && sameHold(last, g)
	guest := last.keyHash() != "" && g.kind != holderValue && g.mode != api.Shared ||
		last.isDetached() && g.kind == holderClient && g.mode == api.Exclusive
	spec := api.LockSpec{Name: g.name, Kind: l.kindOf(g.mode), Mode: g.mode, Permits: g.permits, Limit: g.limit}
	switch {
	case spec.Validate().Status != 0 || g.name != l.name:
		return c.broken("I1: grant %d of %q in mode %d", g.id, l.name, g.mode)
	case again && (last.token != g.token || last.mode != g.mode):
		return c.broken("I3: a hold of %q has tokens %d and %d", l.name, last.token, g.token)
	case !again && (c.tokens[g.token] != nil || g.token == 0 || g.token > c.s.lastToken):
		return c.broken("I3: token %d of %q", g.token, l.name)
	case !again && !guest && !l.fits(g.mode, g.permits, g.limit):
		return c.broken("I1: %q is held by more than it admits", l.name)
	}
	if !again {
		l.take(g.mode, g.permits, g.limit)
		c.tokens[g.token] = g
	}
	l.grants++
	c.grants++
	return true
}

// entry checks a queue entry. It is called queue by queue, from head to tail.
func (c *checker) entry(e *queueEntry) bool {
	w, name := e.waiter, e.spec.Name
	if name != c.queue {
		if !c.endQueue() {
			return false
		}
		c.queue = name
		c.length = 0
		c.since = 0
	}
	c.length++
	switch {
	case !c.s.isKnown(w.sender) || !c.s.isKnown(w.session):
		return c.broken("I5: waiter %d has no session", w.turn)
	case c.s.waiter(w.sender, w.seq) != w:
		return c.broken("I5: waiter %d is not in its session's waits", w.turn)
	case c.s.lock(name) == nil:
		return c.broken("I5: waiter %d waits for the idle name %q", w.turn, name)
	case c.s.lines.Has(e) == (c.s.reenters(c.s.lock(name), &w.holder, e.spec.Mode) || c.s.isSkipped(c.s.lock(name), w)):
		return c.broken("I6: waiter %d is in line for %q but must not be, or the reverse", w.turn, name)
	case w.turn == 0 || w.turn > c.s.lastWaiter:
		return c.broken("I6: waiter %d was never numbered", w.turn)
	case !w.isConversion() && w.since < c.since:
		return c.broken("I6: waiter %d of %q came before the one ahead of it", w.turn, name)
	}
	if !w.isConversion() {
		c.since = w.since
	}
	return true
}

// parked checks a waiter.
func (c *checker) parked(w *waiter) bool {
	c.entries += len(w.entries)
	for i := range w.entries {
		if e, found := c.s.queues.Get(&w.entries[i]); !found || e != &w.entries[i] || !c.s.ownerQueues.Has(e) {
			return c.broken("I5: waiter %d is not in the queue of %q", w.turn, w.specs[i].Name)
		}
	}
	if _, given := c.s.keys[idempotencyKey{w.session, w.key}]; given {
		return c.broken("I5: waiter %d has a key that was granted", w.turn)
	}
	if w.onBehalf() {
		c.onBehalf++
		if !c.s.onBehalf.Has(w) {
			return c.broken("I5: waiter %d is not found by session %d", w.turn, w.session)
		}
	}
	if old := (api.GrantRef{Session: w.session, Grant: w.converts}); old.Grant != 0 &&
		(c.s.grant(old.Session, old.Grant) == nil || len(w.within) == 0 || w.within[0] != old) {
		return c.broken("I5: waiter %d converts grant %d, which has ended", w.turn, w.converts)
	}
	if !c.s.defersWakeups() && c.s.grantable(w) {
		return c.broken("I2: waiter %d waits, but can be granted", w.turn)
	}
	return c.timer(w.timer, w.deadline, timerWait, uint64(w.turn))
}

// grant checks one row of a grant. It is called for a grant's rows consecutively.
func (c *checker) grant(g *grant) bool {
	switch {
	//fault:check-trusts-rows !c.isHolder(g) -> false
	case !c.isHolder(g):
		return c.broken("I4: grant %d is not among the holders of %q", g.id, g.name)
	case !c.s.isKnown(g.session) || g.id > c.s.lastGrant || g.kind != holderClient && g.session != api.ReservedSession:
		return c.broken("I4: grant %d of %q has no session", g.id, g.name)
	}
	if g.ticket != "" {
		c.ticketed++
	}
	first := c.last == nil || c.last.session != g.session || c.last.id != g.id
	if !first && (c.last.timer != g.timer || c.last.until != g.until || c.last.holder() != g.holder() ||
		c.last.key != g.key) {
		return c.broken("I4: the names of grant %d differ", g.id)
	}
	c.last = g
	if !first {
		return true
	}
	if g.key != (api.Nonce{}) {
		c.keys++
		if c.s.keys[g.idempotencyKey()] != g.id {
			return c.broken("I4: grant %d is not found by its key", g.id)
		}
	}
	return c.timer(g.timer, g.until, timerGrant, uint64(g.id))
}

// isHolder reports whether a row is among its lock's holders. Only a re-entry needs a search.
func (c *checker) isHolder(g *grant) bool {
	if c.tokens[g.token] == g {
		return true
	}
	l := c.s.lock(g.name)
	return l != nil && l.holders.first(g) == g
}

func (c *checker) endQueue() bool {
	if l := c.s.lock(c.queue); l != nil && l.waiting != c.length {
		return c.broken("I5: %q counts %d waiters of %d", l.name, l.waiting, c.length)
	}
	return true
}

func (c *checker) session(ss *session) bool {
	grants, waiting := 0, 0
	for _, w := range c.s.waitersOf(ss.id) {
		waiting += len(w.specs)
	}
	for g := range from(c.s.grants, &grant{session: ss.id}) {
		if g.session != ss.id {
			break
		}
		grants++
	}
	if int(ss.grants) != grants {
		return c.broken("I4: session %d counts %d grants of %d", ss.id, ss.grants, grants)
	}
	if ss.id == api.ReservedSession {
		return len(ss.events) == 0 && int(ss.waiting) == waiting ||
			c.broken("I9: ReservedSession has events, or counts %d queue entries of %d", ss.waiting, waiting)
	}
	switch {
	case int(ss.waiting) != waiting:
		return c.broken("I5: session %d counts %d queue entries of %d", ss.id, ss.waiting, waiting)
	case ss.timer == nil || ss.timer.at != ss.timerAt || ss.timerAt > ss.deadline || ss.id > c.s.lastSession:
		return c.broken("I7: session %d has no timer, or a late one", ss.id)
	}
	for _, a := range ss.window.kept(ss.mark) {
		if waits := c.s.waiter(ss.id, a.seq) != nil; a.seq > ss.lastSeq || waits != (a.result.Status == api.StatusQueued) {
			return c.broken("I8: session %d has a response to seq %d with mark %d", ss.id, a.seq, ss.mark)
		}
	}
	next := ss.seen + 1
	for _, e := range ss.events {
		if e.id != next {
			return c.broken("I9: session %d has event %d where %d is due", ss.id, e.id, next)
		}
		next++
	}
	if next != ss.lastEvent+1 {
		return c.broken("I9: session %d lost events %d to %d", ss.id, next, ss.lastEvent)
	}
	if c.s.opens[ss.nonce] != ss.id {
		return c.broken("I9: session %d is not found by its nonce", ss.id)
	}
	c.timed++
	return true
}

// timer checks that there is a timer if and only if there is a deadline.
func (c *checker) timer(t *timer, at api.Instant, kind uint8, number uint64) bool {
	if at == 0 {
		return t == nil || c.broken("I7: a timer for what has no deadline")
	}
	c.timed++
	if t == nil || t.at != at || t.kind != kind || t.number != number {
		return c.broken("I7: deadline %d of kind %d, number %d has no timer", at, kind, number)
	}
	return true
}

func (c *checker) timers() {
	heap := c.s.timers
	if len(heap) != c.timed {
		c.broken("I7: %d timers for %d deadlines", len(heap), c.timed)
	}
	for i, t := range heap {
		if t.index != i || t.order != t.timerOrder || i > 0 && heap.Less(i, (i-1)/2) {
			c.broken("I7: timer at index %d is out of order", i)
		}
	}
}

// etcdKeys checks the keyspace and I10: the keys under NAME/ are in the order in which their owners
// hold and wait for NAME. An etcd client considers itself the holder when its key is first.
func (c *checker) etcdKeys() {
	s := c.s
	if err := s.space.Check(keyspace.Revision(s.LastToken())); err != nil {
		c.broken("I10: %v", err)
	}
	var keys [4]int // by keyspace.Use
	for p := range s.space.Pairs {
		keys[p.Use]++
	}
	owners := 0
	count := func(h holder, name string, isTimed bool) bool {
		if h.kind != holderKey {
			return true
		}
		if isTimed {
			return c.broken("I10: the hold or wait of %q can expire without its key", h.owner)
		}
		owners++
		p := s.space.Pair(h.owner)
		return p != nil && p.Lock() == name || c.broken("I10: %q holds or waits for %q, and is no such key", h.owner, name)
	}
	s.grants.Ascend(func(g *grant) bool { return count(g.holder(), g.name, g.until > 0) })
	s.queues.Ascend(func(e *queueEntry) bool {
		w := e.waiter
		return count(w.holder, e.spec.Name, w.deadline > 0 || w.maxHold > 0)
	})
	placeholders, named := 0, 0
	s.locks.Ascend(func(l *lock) bool {
		if l.named {
			named++
			//fault:check-only-counts-placeholders skip
			c.placeholderKey(l.name)
		}
		return !l.shown || c.shownQueue(l, &placeholders)
	})
	if keys[keyspace.Queued]+keys[keyspace.Single] != owners || placeholders != s.placeholders.Len() ||
		keys[keyspace.Placeholder] != placeholders+named {
		c.broken("I10: %v keys by use; %d hold or wait, %d of %d placeholders have an owner, %d are names",
			keys, owners, placeholders, s.placeholders.Len(), named)
	}
}

// placeholderKey checks that the key which a lock will delete is a placeholder.
func (c *checker) placeholderKey(key string) {
	if p := c.s.space.Pair(key); p == nil || p.Use != keyspace.Placeholder {
		c.broken("I10: %q is not a placeholder", key)
	}
}

// shownQueue checks that a lock's holders and waiters are in the same order as their keys.
func (c *checker) shownQueue(l *lock, placeholders *int) bool {
	s := c.s
	held := keyspace.Revision(0)
	last := keyspace.Revision(0)
	ok := true
	placed := false
	created := func(h holder, turn api.WaiterID) keyspace.Revision {
		key := h.owner
		if l.needsPlaceholder(&h) {
			t, has := s.placeholders.Get(&placeholder{name: l.name, holder: h, turn: turn})
			if !has {
				return 0
			}
			*placeholders++
			key = t.key
			c.placeholderKey(key)
		}
		if p := s.space.Pair(key); p != nil {
			return p.Created
		}
		return 0
	}
	var before *grant
	l.holders.each(nil, func(g *grant) bool {
		if h := g.holder(); (before == nil || !sameHold(before, g)) && !l.isGuest(&h) {
			at := created(h, 0)
			held = max(held, at)
			ok = ok && at > 0
		}
		before, placed = g, g.kind == holderKey
		return ok
	})
	s.walkQueue(&s.probe.outer, l.name, func(e *queueEntry) bool {
		if e.waiter.isConversion() {
			return true
		}
		at := created(e.waiter.holder, e.waiter.turn)
		ok = ok && at > last && (!placed && !e.waiter.isKeyspaceKey() || at > held)
		last = at
		return ok
	})
	return ok || c.broken("I10: the keys of %q are not in the order of its queue", l.name)
}

// listeners checks I14, and the index of recalls.
func (c *checker) listeners() {
	s, unrecalled := c.s, 0
	for n := range s.listeners.Ascend {
		rows := s.namesOf(n.Session, n.Grant)
		if len(rows) == 0 || n.Session == api.ReservedSession {
			c.broken("I14: grant %d accepts recalls, but has ended or has no session", n.Grant)
			return
		}
		for i := 0; !n.recalled && i < len(rows); i++ {
			unrecalled++
			c.unrecalled(rows[i])
		}
	}
	if unrecalled != s.unrecalled.Len() {
		c.broken("I14: %d names of listeners were not recalled, and %d are indexed", unrecalled, s.unrecalled.Len())
	}
}

// unrecalled checks that no request waits for one name of a listener.
func (c *checker) unrecalled(g *grant) {
	s, l := c.s, c.s.lock(g.name)
	wanted, converts := s.isWanted(l)
	switch {
	case !s.unrecalled.Has(heldName{g.name, g.ref()}):
		c.broken("I14: grant %d is not indexed for %q", g.id, g.name)
	case s.backlog.Len() == 0 && wanted && converts != g.id:
		c.broken("I14: %q is wanted, and grant %d was not recalled", g.name, g.id)
	}
}

// demands checks the sums on which I14 relies for semaphores.
func (c *checker) demands() {
	counted := make(demands)
	for e := range c.s.queues.Ascend {
		counted.add(e.spec.Name, demand{queued: int64(e.spec.Permits)})
	}
	for e := range c.s.lines.Ascend {
		counted.add(e.spec.Name, demand{awaited: int64(e.spec.Permits)})
	}
	for n := range c.s.listeners.Ascend {
		for _, g := range c.s.namesOf(n.Session, n.Grant) {
			counted.add(g.name, demand{recalled: n.recalledPermits(g)})
		}
	}
	for l := range c.s.locks.Ascend {
		if d := c.s.demands[l.name]; d != counted[l.name] {
			c.broken("I14: %q counts the permits %+v, and has %+v", l.name, d, counted[l.name])
		}
	}
	if len(counted) != len(c.s.demands) {
		c.broken("I14: %d semaphores are in demand, and %d are indexed", len(counted), len(c.s.demands))
	}
}
