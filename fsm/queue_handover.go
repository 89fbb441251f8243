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
// waiters that are grantable at the same time do not conflict, unless both pass another.
func (s *State) handOver() {
	for i := 0; i < len(s.wakeups); i++ {
		//fault:wind-down-hands-over s.winding.begun -> false
		if s.isSpent() || s.winding.begun {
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
		w := s.next(l)
		if w == nil {
			if l.isIdle() {
				s.deleteLock(l)
			} else {
				s.hideQueue(l) // hook
			}
			break
		}
		s.grantWaiter(w, name)
		if s.isSpent() {
			s.wakeQueue(name)
			return
		}
	}
	s.reviewRecalls(name) // hook
}

// next returns the waiter to grant next, or nil. Waiters that re-enter the lock are found by
// updateReentries instead.
func (s *State) next(l *lock) *waiter {
	if w := s.nextGuest(l); w != nil { // not plain
		return w
	}
	first := s.firstInLine(l)
	if first == nil || s.grantable(first) {
		return first
	}
	if len(first.specs) > 1 { // not plain
		return s.nextPasser(l, first)
	}
	return nil
}

// grantable reports whether a waiter can be granted now.
func (s *State) grantable(w *waiter) bool {
	s.steps += len(w.specs)
	//fault:set-aside-is-granted w.isAside() -> false
	if s.isEnding(w) || s.disconnectionOf(w.sender) != nil || w.isAside() { // veto
		return false
	}
	mayLack := len(w.specs) - w.needed(len(w.specs))
	for i := range w.specs {
		if admitted, _ := s.checkSpec(&w.request, &w.specs[i]); !admitted {
			mayLack--
			if mayLack < 0 {
				return false
			}
		}
	}
	return true
}

// grantWaiter grants w, and wakes its queues except checked, which the caller handles.
func (s *State) grantWaiter(w *waiter, checked string) {
	if why := s.jobTable.MayRun(w.run); why != 0 { // veto
		s.refuseWaiter(w, why)
		return
	}
	specs, which := s.choose(&w.request, w.specs)
	s.keepPlaceholders(w, specs) // hook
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
	given := s.grantAll(specs, &w.request, 0)
	given.Include(which)
	s.endWait(w, given)
	s.completeDuplicates(s.session(w.session), w.key) // hook
}

// wakeQueue makes handOver check the queue of a name.
func (s *State) wakeQueue(name string) { s.wakeups = append(s.wakeups, wakeup{name: name}) }

// wakeQueues makes handOver check the queues that w has left.
func (s *State) wakeQueues(w *waiter) {
	for i := range w.specs {
		s.wakeQueue(w.specs[i].Name)
	}
}
