package fsm

import (
	"cmp"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// Every prefix has a gate, which requests for the names below it pass in arrival order, outermost
// gate first. A waiter that is stopped at a gate is in its name's queue like any other, but not in
// State.lines: it can neither be granted the name nor block other requests for it.
//
// Two kinds of request pass a closed gate, for the reason that re-entry bypasses a queue: they
// would wait for their own holder.
//
//   - Requests by the prefix's holder: with its session and owner, nested in its grant, or with the
//     key of its manual hold. They exclude each other as usual.
//   - Requests nested in a grant below the prefix. A deployment that is running when a freeze is
//     requested can then take its remaining locks, and finish.
//
// This is decided when the request reaches the gate. A request that has passed stays ahead of the
// prefix's waiters even if its enclosing grant ends, except in State.sendBack and State.holdBack.

// A stop records that the waiter with this turn is stopped at a prefix's gate on its way to a name.
type stop struct {
	prefix string // a substring of name
	turn   api.WaiterID
	name   string
}

func stopLess(a, b stop) bool {
	return cmp.Or(strings.Compare(a.prefix, b.prefix), cmp.Compare(a.turn, b.turn), strings.Compare(a.name, b.name)) < 0
}

// firstStop returns the earliest stop at a prefix's gate.
func (c *content) firstStop(prefix string) (first stop, found bool) {
	for first = range from(c.stops, stop{prefix: prefix}) {
		return first, first.prefix == prefix
	}
	return stop{}, false
}

// stoppedAt returns the prefix at which a waiter for a name is stopped, or "", and the steps taken.
func (c *content) stoppedAt(name string, turn api.WaiterID) (gate string, steps int) {
	for prefix := range api.Prefixes(name) {
		steps++
		if c.stops.Has(stop{prefix, turn, name}) {
			return prefix, steps
		}
	}
	return "", steps
}

// gateOf returns the prefix at which a waiter is stopped on its way to a name, or at which a new
// request would stop. It returns "" if there is none.
func (s *State) gateOf(r *request, name string) string {
	switch {
	case s.prefixes == 0:
		return ""
	case r.turn == turnLast:
		return s.nextGate(r, name, "")
	}
	gate, steps := s.stoppedAt(name, r.turn)
	s.steps += steps
	return gate
}

// isGated reports whether a new request that has no right to pass would stop on its way to a name.
func (s *State) isGated(name string) bool {
	return s.prefixes > 0 && s.nextGate(&request{holder: holder{kind: holderEnd}, turn: turnLast}, name, "") != ""
}

// nextGate returns the first prefix below passed at which a request for a name must stop, or "".
func (s *State) nextGate(r *request, name, passed string) (gate string) {
	within := r.within
	for prefix := range api.Prefixes(name) {
		if len(prefix) <= len(passed) {
			continue
		}
		switch l := s.prefixLock(prefix); {
		case l != nil && (s.ownHold(l, &r.holder) != nil || r.presents(l.value())):
			gate = "" // this hold is past the outer gates too
		case r.spared && s.overtakingFreeze(l, r) != nil:
		case gate == "" && s.isClosed(prefix, l, r.turn):
			for len(within) > 0 && !s.reaches(within[0], prefix) {
				within = within[1:] // it reaches no inner prefix either
			}
			if len(within) == 0 {
				gate = prefix
			}
		}
	}
	return gate
}

// isClosed reports whether a prefix's gate is closed to the request with this turn. l is the
// prefix's lock, or nil. A gate outlasts its lock until all stopped waiters have passed.
func (s *State) isClosed(prefix string, l *lock, turn api.WaiterID) bool {
	s.steps += 2
	//fault:gate-ignores-holder false
	if l != nil && l.holds > 0 {
		return true
	}
	if l != nil && s.overtakes(l, &request{turn: turn}) || s.firstFreeze(prefix) != nil {
		return true
	}
	first, found := s.firstStop(prefix)
	return found && first.turn < turn
}

// reaches reports whether a grant holds a prefix, or a name below it.
func (s *State) reaches(ref api.GrantRef, prefix string) bool {
	s.steps++
	for g := range from(s.grants, &grant{session: ref.Session, id: ref.Grant, name: prefix}) {
		return g.ref() == ref && strings.HasPrefix(g.name, prefix)
	}
	return false
}

// stopAtGate stops a waiter at the next closed gate after passed, and reports whether there is one.
func (s *State) stopAtGate(w *waiter, name, passed string) bool {
	gate := s.nextGate(&w.request, name, passed)
	if gate != "" {
		s.addStop(stop{gate, w.turn, name})
	}
	return gate != ""
}

func (s *State) addStop(t stop) (twice bool) {
	s.steps += changeSteps
	s.prefixes++
	_, twice = s.stops.ReplaceOrInsert(t)
	s.wakeListeners(t.prefix)
	return twice
}

func (s *State) removeStop(t stop) {
	s.steps += changeSteps
	s.prefixes--
	s.stops.Delete(t)
}

// leaveGates removes the stops of a waiter whose wait ends.
func (s *State) leaveGates(w *waiter) {
	for i := range w.specs {
		if gate := s.gateOf(&w.request, w.specs[i].Name); gate != "" {
			s.removeStop(stop{gate, w.turn, w.specs[i].Name})
		}
	}
}

// openGate lets waiters pass a prefix's gate for as long as it is open to them: at least one, and
// then until the budget is spent.
func (s *State) openGate(prefix string) {
	for t, found := s.firstStop(prefix); found; t, found = s.firstStop(prefix) {
		if s.isClosed(prefix, s.prefixLock(prefix), t.turn) {
			return
		}
		s.passGate(t)
		if s.isSpent() {
			s.wakeQueue(t.prefix)
			return
		}
	}
}

// passGate moves a stopped waiter to its next closed gate, or into line.
func (s *State) passGate(t stop) {
	s.removeStop(t)
	if e := s.entryOf(t.name, t.turn); !s.stopAtGate(e.waiter, t.name, t.prefix) {
		s.arrive(e)
	}
}

// sendBack returns a waiter to the gate if it blocks an earlier request for a free prefix, has no
// right to pass now, and waits for something other than its free name. Otherwise the two could wait
// for each other forever. Suppose s1 waits for deploy/ and db, and s2 passes the gate on its way to
// deploy/web and db: each is then ahead of the other in one queue.
//
// Each wakeup sends back one waiter, whose name then wakes the prefix again.
func (s *State) sendBack(prefix *lock) {
	if prefix.kind != api.KindPrefix {
		return
	}
	s.steps += 3
	l := s.locks.firstActiveBelow(prefix.name)
	if l == nil || l.holds > 0 || s.holdBackFirst(l) {
		return
	}
	w := s.firstInLine(l)
	if w != nil && w.entry(l.name).waitsElsewhere() && s.overtakes(prefix, &w.request) && !s.grantable(w) {
		s.returnToGate(w.entry(l.name))
	}
}

// waitsElsewhere reports whether an entry's waiter depends on other names as well.
func (e *queueEntry) waitsElsewhere() bool {
	return len(e.waiter.specs) > 1 || e.spec.Kind == api.KindPrefix
}

// returnToGate takes an entry out of line if a gate is closed to it, and reports whether it did.
//
// An etcd client that overtook the waiter would hold the lock, but keep waiting for the waiter's
// placeholder (I11). If that could happen, the waiter starts over at the end of its queues.
func (s *State) returnToGate(e *queueEntry) bool {
	w, name := e.waiter, e.spec.Name
	switch gate := s.nextGate(&w.request, name, ""); {
	case gate == "":
		return false
	case s.lock(name).shown && s.isEtcdKeyPast(gate, e):
		again := s.renumbered(w)
		s.approach(again)
		s.joinQueues(again)
		s.wakeQueues(again)
	default:
		s.stopAgain(e, gate)
	}
	return true
}

// stopAgain takes an entry out of line, and stops it at a gate that it had passed.
func (s *State) stopAgain(e *queueEntry, gate string) {
	s.addStop(stop{gate, e.waiter.turn, e.spec.Name})
	s.leaveLine(e)
	s.wakeQueue(e.spec.Name)
}

// approach stops a waiter that is about to rejoin its queues at their closed gates.
func (s *State) approach(w *waiter) {
	for i := range w.specs {
		s.useLock(&w.specs[i])
		s.stopAtGate(w, w.specs[i].Name, "")
	}
}

// arrive puts a waiter that has passed its last gate in line for its name.
func (s *State) arrive(e *queueEntry) {
	l := s.useLock(e.spec)
	s.noteLine(l)
	if !s.reenters(l, &e.waiter.holder, e.spec.Mode) && !s.isSkipped(l, e.waiter) {
		s.joinLine(e)
	}
	s.wakeQueue(l.name)
}

// entryOf returns the entry of the waiter with this turn in a name's queue, or nil. It does not
// find conversions.
func (c *content) entryOf(name string, turn api.WaiterID) *queueEntry {
	e, _ := c.queues.Get(&queueEntry{waiter: &waiter{request: request{turn: turn}}, spec: &api.LockSpec{Name: name}})
	return e
}

// allStops visits all stops, for a snapshot.
func (c *content) allStops(visit func(*stop) bool) {
	c.stops.Ascend(func(t stop) bool { return visit(&t) })
}

func codeStop(x *codec.Coder[[]byte], t *stop) {
	size := len(t.prefix)
	x.Text(&t.name, api.NameSizeMax)
	codec.Number(x, &t.turn)
	codec.Number(x, &size)
	x.Check(size < len(t.name))
	if x.Reads && !x.Bad {
		t.prefix = t.name[:size]
	}
}

// renumbered withdraws a waiter, and returns a copy with the next turn that is in no queue yet.
func (s *State) renumbered(w *waiter) *waiter {
	s.withdraw(w, api.StatusQueued)
	s.lastWaiter++
	if ss := s.session(w.sender); ss != nil && w.turn <= ss.lastInterrupted {
		s.own(ss).lastInterrupted = s.lastWaiter // this also marks its later waits, which is harmless
	}
	again := *w // w might be in a View
	again.turn, again.since = s.lastWaiter, s.now
	return &again
}
