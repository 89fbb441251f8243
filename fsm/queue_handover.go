package fsm

import "github.com/lockd-io/lockd/fsm/api"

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

// next returns the waiter that can be granted without overtaking another, or nil. Waiters that
// re-enter the lock are found by updateReentries instead.
func (s *State) next(l *lock) *waiter {
	if s.guests.Len() > 0 { //mutant:equivalent >= only a shortcut
		if guest := s.firstGuest(l); guest != nil && s.grantable(guest) {
			return guest
		}
	}
	if freeze := s.firstFreeze(l.name); freeze != nil && s.grantable(freeze) {
		return freeze
	}
	if first := s.firstInLine(l); first != nil && s.grantable(first) {
		return first
	}
	return nil
}

// grantable reports whether a waiter can be granted now. A guarded name is granted only by
// OpConfirm, unless its owner re-enters it.
func (s *State) grantable(w *waiter) bool {
	s.steps += len(w.specs)
	if s.isEnding(w) || s.disconnectionOf(w.sender) != nil {
		return false
	}
	mayLack := len(w.specs) - w.needed(len(w.specs))
	for i := range w.specs {
		spec := &w.specs[i]
		if admitted, _ := s.checkSpec(&w.request, spec); !admitted || s.needsKey(&w.request, spec) {
			mayLack--
			if mayLack < 0 {
				return false
			}
		}
	}
	return true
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
