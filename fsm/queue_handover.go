package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A wakeup identifies waiters that might now be grantable: a changed name's queue or, if entered is
// set, the waits of an owner that now holds the name and can re-enter it.
type wakeup struct {
	name    string
	entered bool
	holder  // if entered
}

// handOver grants the waiters that the wakeups identify, and deletes idle locks. It runs after
// every command and expiry, so that no grantable waiter remains in between (I2), unless the budget
// is spent: see apply_steps.go. The order of wakeups affects only the order of tokens, since two
// waiters that are grantable at the same time do not conflict.
func (s *State) handOver() {
	for i := 0; i < len(s.wakeups); i++ {
		if s.isSpent() {
			s.postpone(s.wakeups[i:])
			break
		}
		s.steps++
		if m := &s.wakeups[i]; m.entered {
			s.grantReentries(*m)
		} else {
			s.grantQueue(m.name)
		}
	}
	clear(s.wakeups)
	s.wakeups = s.wakeups[:0]
}

// grantQueue grants waiters from the head of a queue.
func (s *State) grantQueue(name string) {
	for l := s.lock(name); l != nil; l = s.lock(name) {
		if s.holdBackFirst(l) {
			s.wakeQueue(name)
			return
		}
		w := s.next(l)
		if w == nil {
			if l.isIdle() {
				s.deleteLock(l)
			} else if s.mayHide(l) {
				s.hideQueue(l)
			}
			break
		}
		if !s.holdBack(w) {
			s.grantWaiter(w, name, nil)
		}
		if s.isSpent() {
			s.wakeQueue(name)
			return
		}
	}
	if s.prefixes > 0 || s.disconnections.Len() > 0 { // either can leave a lock dormant
		s.reviewPrefixes(name)
	}
	if s.unrecalled.Len()+s.tries.Len() > 0 {
		s.reviewRecalls(name)
	}
}

// grantReentries grants waiters whose owner now holds the name, wherever they are in the queue.
func (s *State) grantReentries(m wakeup) {
	for e := s.ownersWaiter(&m, 0); e != nil; e = s.ownersWaiter(&m, e.waiter.turn) {
		s.steps++
		if s.reenters(s.lock(m.name), &m.holder, e.spec.Mode) && s.mayStart(e.waiter) {
			s.grantWaiter(e.waiter, "", nil)
		}
	}
}

// grantWaiter grants w, and wakes its queues except checked, which the caller handles. key is the
// guard of a guarded name, or nil if w re-enters it.
func (s *State) grantWaiter(w *waiter, checked string, key *guard) {
	if why := s.mayRun(w.run); why != 0 {
		s.refuseWaiter(w, why)
		return
	}
	specs, which := s.choose(&w.request, w.specs)
	if s.placeholders.Len() > 0 { //mutant:equivalent >= only a shortcut
		s.keepPlaceholders(w, specs)
	}
	s.leaveQueues(w, api.StatusOK)
	if len(specs) < len(w.specs) {
		s.noteUnheld(w)
	}
	for i := range w.specs {
		if other := w.specs[i].Name; other != checked {
			s.wakeQueue(other)
		}
	}
	s.timings.Waits = append(s.timings.Waits, s.now.Sub(w.since))
	given := s.grantAll(specs, &w.request, key, 0)
	given.Value |= which
	s.endWait(w, given)
	s.completeDuplicates(s.session(w.session), w.key)
}

// wakeQueue makes handOver check the queue of a name.
func (s *State) wakeQueue(name string) { s.wakeups = append(s.wakeups, wakeup{name: name}) }

// wakeQueues makes handOver check the queues that w has left.
func (s *State) wakeQueues(w *waiter) {
	for i := range w.specs {
		s.wakeQueue(w.specs[i].Name)
	}
}

// wakeOwner makes handOver check the waiters of g's owner for g's name.
func (s *State) wakeOwner(g *grant) {
	s.wakeups = append(s.wakeups, wakeup{name: g.name, entered: true, holder: g.holder()})
}

// ownersWaiter returns the owner's first waiter for the name after a given turn.
func (s *State) ownersWaiter(m *wakeup, after api.WaiterID) (found *queueEntry) {
	s.ownersQueue(m.holder, m.name, after, func(e *queueEntry) bool {
		found = e
		return false
	})
	return found
}

// ownersQueue visits a holder's entries in a name's queue after a given turn, until visit returns
// false.
func (s *State) ownersQueue(h holder, name string, after api.WaiterID, visit func(*queueEntry) bool) {
	p := &s.probe.outer
	p.spec.Name = name
	p.waiter.holder = h
	p.waiter.turn = after + 1
	p.entry = queueEntry{waiter: &p.waiter, spec: &p.spec}
	ordered.AscendFrom(s.ownerQueues, &p.entry, func(e *queueEntry) bool {
		return e.spec.Name == name && e.waiter.holder == h && visit(e)
	})
}

// ownerQueueLess orders by holder, name and turn.
func ownerQueueLess(a, b *queueEntry) bool {
	switch v, w := a.waiter, b.waiter; {
	case v.holder != w.holder:
		return v.holder.less(&w.holder)
	case a.spec.Name != b.spec.Name:
		return a.spec.Name < b.spec.Name //mutant:equivalent <= they differ
	default:
		return v.turn < w.turn
	}
}
