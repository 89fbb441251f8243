package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A cycle can also close long after its requests have arrived: a disconnected waiter returns, a
// guest overtakes, an any-of request gets one name rather than another. Any list of such events
// would be incomplete. So every entry ends with an audit of the waiters with Command.Detect, which
// looks for cycles in a graph (waitGraph). It also finds those for which the search on arrival had
// no budget.
//
// The graph can overlook a cycle among many holds that are going to end. But each release is an
// entry, and the last one leaves only the cycle.
//
// A round of the audit visits those waiters from the latest to the earliest. It pauses after
// auditSteps in one auditPeriod, so a quiet cluster breaks a cycle in the entry that closes it, and
// a busy one spends only a few milliseconds per second.

// An audit is the progress of the current round. It becomes zero after a period that ends without
// audited waiters.
type audit struct {
	next      api.WaiterID // the round continues at this turn; 0 if it is complete
	again     bool         // the state has changed during the round, so another one follows
	spent     int          // steps in this period
	periodEnd api.Instant
}

func turnLess(a, b *waiter) bool { return a.turn < b.turn }

// auditWaiters starts or continues a round.
func (s *State) auditWaiters() {
	a := &s.audit
	if s.audited.Len() == 0 {
		a.next, a.again = 0, false
		if s.now >= a.periodEnd {
			*a = audit{}
		}
		return
	}
	if s.now >= a.periodEnd {
		a.spent, a.periodEnd = 0, s.now.Add(auditPeriod)
	}
	if a.next == 0 || a.next == turnLast {
		a.next = turnLast
	} else if s.steps > 0 {
		a.again = true
	}
	var graph *waitGraph
	for a.next != 0 && a.spent < auditSteps {
		steps, outcomes := s.steps, len(s.out)
		if graph == nil {
			graph = newWaitGraph(s)
		}
		var valid bool
		a.next, valid = s.auditFrom(graph, a.next)
		if !valid {
			graph = nil
		}
		if a.next == 0 && a.again {
			a.next, a.again = turnLast, false
		}
		s.countOutcomes(outcomes)
		a.spent += s.steps - steps
	}
}

// auditFrom audits the latest waiter up to a turn. It returns the turn at which to continue, and
// whether the graph is still valid.
func (s *State) auditFrom(graph *waitGraph, turn api.WaiterID) (next api.WaiterID, valid bool) {
	var w *waiter
	s.probe.waiter.turn = turn
	ordered.DescendFrom(s.audited, &s.probe.waiter, func(latest *waiter) bool {
		w = latest
		return false
	})
	if w == nil {
		return 0, true
	}
	n := graph.search(w, auditSearchSteps)
	if passer := graph.passerFor(n); passer != nil {
		s.grantWaiter(passer, "")
	} else if known := !graph.isSpent(); !known || n.cleared || !s.breakCycle(n) {
		return w.turn - 1, known
	}
	s.allow(s.budget.command)
	s.handOver()
	s.steps += s.space.Steps()
	s.audit.again = true
	// w might be behind a second cycle. Later arrivals wait for the next round, so this one ends.
	return w.turn, false
}

// breakCycle breaks the cycle that a stuck waiter is in or behind, and reports whether it did.
func (s *State) breakCycle(stuck *waitNode) bool {
	victim, stays := s.victimOf(s.cycleOf(stuck))
	if victim == nil || !victim.detect {
		return false
	}
	var links []api.Link
	for n := victim; len(links) < api.LinksMax && (n != victim || links == nil); n = n.blocker {
		links = append(links, n.obstacle.link(&s.content, n.waiter, n.specs[n.position].Mode))
	}
	refusal := api.Deadlocked(links, victim.position)
	if stays {
		refusal.MarkStaysDetached()
	}
	key, copies := idempotencyKey{victim.session, victim.key}, []*waiter{victim.waiter}
	if s.isDuplicate(key) {
		copies = s.duplicatesOf(key)
	}
	for _, w := range copies {
		s.withdraw(w, api.StatusDeadlock)
		s.wakeQueues(w)
		s.endWait(w, refusal)
	}
	s.refuseKey(&victim.request, api.StatusDeadlock)
	return true
}

// cycleOf follows the edges from a stuck waiter into a cycle, and returns that.
func (s *State) cycleOf(n *waitNode) (cycle []*waitNode) {
	for visits := make(map[*waitNode]int); visits[n] < 2; n = n.blocker {
		s.steps++
		visits[n]++
		if visits[n] == 2 {
			cycle = append(cycle, n)
		}
	}
	return cycle
}

// victimOf returns the latest request in a cycle that keeps a hold. That one would have been
// rejected on arrival, had the cycle existed then. Rejecting a request that is only ahead in a
// queue would free nothing.
//
// Nor would rejecting one that keeps a resumed grant, so that is the last choice, and sets stays.
func (s *State) victimOf(cycle []*waitNode) (victim *waitNode, stays bool) {
	var frees, resumer *waitNode
	for _, n := range cycle {
		latest := &frees
		switch hold := n.obstacle.hold; {
		case hold == nil:
			continue
		case s.staysDetached(hold):
			latest = &resumer
		}
		if *latest == nil || n.blocker.turn > (*latest).turn {
			*latest = n.blocker
		}
	}
	if resumer != nil && (frees == nil || !frees.detect) {
		return resumer, true
	}
	return frees, false
}

// dropCycle removes the cycle from the stored copy of a session's last event, unless the session
// has few events. The outcome keeps it.
func (ss *session) dropCycle() {
	if len(ss.events) > cyclesKept {
		ss.events[len(ss.events)-1].result.DropCycle()
	}
}

func codeAudit(x *codec.Coder[[]byte], a *audit) {
	codec.Number(x, &a.next)
	x.Flag(&a.again)
	codec.Number(x, &a.spent)
	codec.Number(x, &a.periodEnd)
	x.Check(a.spent >= 0 && a.periodEnd > 0)
}

// auditedWaiters visits the waiters that have a recordAuditedWaiter.
func (v *View) auditedWaiters(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return !w.detect || visit(w) })
}

func (s *State) loadAuditedWaiter(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if w == nil || w.isKeyspaceKey() {
		return false
	}
	w.detect = true
	_, twice := s.audited.ReplaceOrInsert(w)
	return !twice
}

// A waitGraph finds waiters that block each other now. Unlike a deadlockSearch, it predicts no
// grants: its edges are the reasons for which State.checkSpec does not admit a waiter.
//
// Every waiter that it meets is presumed stuck. A waiter is cleared if stuck waiters block too few
// of its names, and the waiters that relied on it are then examined again. Those that remain can
// only be granted after each other. One obstacle per name is proof enough, so the length of a queue
// costs nothing.
type waitGraph struct {
	s       *State
	nodes   map[*waiter]*waitNode
	todo    []*waitNode
	current *waitNode // the one being examined
	limit   int       // the step count at which the search gives up
	hasSet  bool      // one of its waiters wants several names

	released map[string]bool // names whose holds all end
}

// A waitNode is what the graph knows about a waiter.
type waitNode struct {
	*waiter
	cleared    bool
	due        bool // it is in todo
	dependents []*waitNode

	// One reason why it is stuck: specs[position] has an obstacle, which blocker keeps in place.
	position int
	obstacle obstacle
	blocker  *waitNode
}

func newWaitGraph(s *State) *waitGraph {
	s.steps += changeSteps
	return &waitGraph{s: s, nodes: make(map[*waiter]*waitNode), released: make(map[string]bool)}
}

// search returns a waiter's node. If the budget is spent afterwards, the graph is useless.
func (g *waitGraph) search(w *waiter, budget int) *waitNode {
	g.limit = g.s.steps + budget
	n := g.node(w)
	g.examine()
	return n
}

// examine clears the scheduled waiters that are not stuck.
func (g *waitGraph) examine() {
	for len(g.todo) > 0 && !g.isSpent() {
		last := len(g.todo) - 1
		g.current, g.todo = g.todo[last], g.todo[:last]
		g.current.due = false
		if !g.isStuck(g.current) {
			g.clear(g.current)
		}
	}
}

func (g *waitGraph) clear(n *waitNode) {
	n.cleared = true
	g.schedule(n.dependents...)
}

func (g *waitGraph) isSpent() bool { return g.s.steps >= g.limit }

// node returns a waiter's node. A disconnected waiter is cleared, since its session might expire.
func (g *waitGraph) node(w *waiter) *waitNode {
	g.s.steps++
	n := g.nodes[w]
	if n == nil {
		n = &waitNode{waiter: w, cleared: g.s.isEnding(w) || g.s.disconnectionOf(w.sender) != nil || g.s.isAbsent(w)}
		g.nodes[w] = n
		g.hasSet = g.hasSet || len(w.specs) > 1
		g.schedule(n)
	}
	return n
}

func (g *waitGraph) schedule(all ...*waitNode) {
	for _, n := range all {
		if !n.cleared && !n.due {
			n.due = true
			g.todo = append(g.todo, n)
		}
	}
}

// relyOn reports whether w is presumed stuck. The current waiter is examined again if that changes.
func (g *waitGraph) relyOn(w *waiter) bool {
	n := g.node(w)
	if !n.cleared {
		n.dependents = append(n.dependents, g.current)
	}
	return !n.cleared
}

// blame is relyOn for the waiter that keeps an obstacle in place, and records the edge.
func (g *waitGraph) blame(w *waiter, o obstacle) bool {
	if !g.relyOn(w) {
		return false
	}
	g.current.obstacle, g.current.blocker = o, g.nodes[w]
	return true
}

// isStuck reports whether stuck waiters block more of a waiter's names than it can do without.
func (g *waitGraph) isStuck(n *waitNode) bool {
	spare := len(n.specs) - n.needed(len(n.specs))
	for i := 0; i < len(n.specs) && !g.isSpent(); i++ {
		if !g.isBlocked(n.waiter, &n.specs[i]) {
			continue
		}
		if spare == 0 {
			n.position = i
			return g.areSiblingsStuck(n.waiter)
		}
		spare--
	}
	return false
}

// areSiblingsStuck checks the waiters whose grant would let w bypass a queue: its duplicates, and
// its owner's other requests for the same locks.
func (g *waitGraph) areSiblingsStuck(w *waiter) bool {
	stuck := true
	if w.key != (api.Nonce{}) {
		for _, duplicate := range g.s.duplicatesOf(idempotencyKey{w.session, w.key}) {
			stuck = stuck && g.relyOn(duplicate)
		}
	}
	for i := range w.specs {
		if w.specs[i].Kind == api.KindSemaphore {
			continue
		}
		g.s.ownersQueue(w.holder, w.specs[i].Name, 0, func(e *queueEntry) bool {
			stuck = stuck && (e.waiter == w || g.relyOn(e.waiter))
			return stuck
		})
	}
	return stuck
}

// isBlocked reports whether a stuck waiter keeps w from one of its names.
func (g *waitGraph) isBlocked(w *waiter, spec *api.LockSpec) bool {
	g.s.steps++
	l := g.s.lock(spec.Name)
	switch {
	case g.s.reenters(l, &w.holder, spec.Mode):
		return false
	case w.isConversion():
		return g.isHeld(l, spec, w.converts)
	case w.isGuestOf(l, spec):
		first := g.s.firstGuest(l)
		return g.isHeld(l, spec, 0) || first.before(&w.request) && !g.s.yields(l, first.entry(l.name)) &&
			g.blame(first, obstacle{entry: first.entry(l.name)})
	case l.kind == api.KindSemaphore && !g.s.isHeadedBySet(l): // only the first waiter needs to count the permits
		return g.isAwaited(l, w) || g.isHeld(l, spec, 0)
	}
	return g.isHeld(l, spec, 0) || g.isAwaited(l, w)
}

// isAwaited reports whether the first waiter in line for a lock precedes w, and is stuck.
func (g *waitGraph) isAwaited(l *lock, w *waiter) bool {
	first := g.s.firstInLine(l)
	return first != nil && first.before(&w.request) && g.blame(first, obstacle{entry: first.entry(l.name)})
}

// isHeld reports whether the holds that stuck waiters keep, apart from one grant, exclude a spec.
func (g *waitGraph) isHeld(l *lock, spec *api.LockSpec, except api.GrantID) (held bool) {
	if g.released[l.name] || l.fits(spec.Mode, spec.Permits, spec.Limit) {
		return false
	}
	kept, ending := lock{}, 0
	l.holders.each(nil, func(hold *grant) bool {
		if hold.id != except && g.isKept(hold) {
			kept.take(hold.mode, hold.permits, hold.limit)
			held = !kept.fits(spec.Mode, spec.Permits, spec.Limit)
		} else {
			ending++
		}
		return !held && ending < auditScanMax && !g.isSpent()
	})
	if ending == auditScanMax && l.mode == api.Shared {
		held = g.isKeptByRecent(l, except)
	}
	g.released[l.name] = !held && kept.holds == 0 && except == 0
	return held
}

// isKeptByRecent starts from the other end if a lock has too many holds to visit. It reports
// whether one of the latest audited waiters is stuck, and keeps such a hold.
func (g *waitGraph) isKeptByRecent(l *lock, except api.GrantID) (kept bool) {
	check := func(hold *grant) {
		g.s.steps++
		if !kept && hold != nil && hold.id != except {
			kept = g.isKept(hold)
		}
	}
	enough := g.s.steps + auditScanMax*changeSteps
	ordered.Descend(g.s.audited, func(w *waiter) bool {
		check(g.s.ownHold(l, &w.holder))
		for _, ref := range w.within {
			hold, _ := g.s.grants.Get(&grant{session: ref.Session, id: ref.Grant, name: l.name})
			check(hold)
		}
		return !kept && g.s.steps < enough
	})
	return kept
}

// isKept reports whether a stuck waiter is nested in a grant, or has the same owner.
func (g *waitGraph) isKept(hold *grant) (kept bool) {
	g.s.steps++
	if g.s.session(hold.session) == nil {
		return false
	}
	visit := func(w *waiter) bool {
		kept = g.blame(w, obstacle{hold: hold})
		return !kept && !g.isSpent()
	}
	g.s.waitsWithin(hold.ref(), visit)
	if !kept && hold.former != nil { // moveNested might have run out of budget
		g.s.waitsWithin(api.GrantRef{Session: hold.session, Grant: hold.former.id}, visit)
	}
	if !kept {
		owner := hold.holder()
		g.s.waitsOf(&owner, visit)
	}
	return kept
}
