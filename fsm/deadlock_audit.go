package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A cycle can also close long after its requests have arrived: a disconnected waiter returns, a
// guest overtakes, an any-of request gets one name rather than another. Any list of such events
// would be incomplete. So every entry ends with an audit of the waiters with Command.Detect, which
// looks for cycles in a graph (deadlock_graph.go). It also finds those for which the search on
// arrival had no budget.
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
	victim := victimOf(s.cycleOf(stuck))
	if victim == nil || !victim.detect {
		return false
	}
	var links []api.Link
	for n := victim; len(links) < api.LinksMax && (n != victim || links == nil); n = n.blocker {
		links = append(links, n.obstacle.link(&s.content, n.waiter, n.specs[n.position].Mode))
	}
	refusal := api.Deadlocked(links, victim.position)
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
func victimOf(cycle []*waitNode) (victim *waitNode) {
	for _, n := range cycle {
		if n.obstacle.hold != nil && (victim == nil || n.blocker.turn > victim.turn) {
			victim = n.blocker
		}
	}
	return victim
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
