package fsm

// An acquire that does not wait, a try, must not fail because of a cached grant that is not in use.
// Only its holder knows that. So a try whose result depends on cached grants joins the queue, which
// recalls them. It is granted like any waiter, and gets StatusBusy as soon as no response to a
// recall could make it grantable.
//
// Trying is the way to avoid a deadlock, so deadlock detection ignores these waiters.

// tryBlocked responds to a try that cannot be granted now. blocked is the 1-based position of the
// first unavailable name.
func (s *State) tryBlocked(ss *session, r *request, c *Command, hash uint64, blocked int) Result {
	refusal := s.refuseTry(r, c, blocked)
	//fault:try-ignores-cache false
	if s.cached.Len()+s.tries.Len() > 0 && refusal.Status == StatusBusy && s.mayYetBeGranted(r, c.Specs) {
		if refusal = s.checkWaitLimits(ss, r, c); refusal.Status == 0 {
			r.awaitsRecall = true
			return s.park(*r, c.Specs, tryWait, hash)
		}
		return refusal
	}
	s.refuseKey(idempotencyKey{r.session, c.Nonce}, refusal.Status)
	return refusal
}

// mayYetBeGranted reports whether enough of a try's names are available, or depend on a recall.
func (s *State) mayYetBeGranted(r *request, specs []LockSpec) bool {
	s.steps += 2 * len(specs)
	missing := r.needed(len(specs))
	for i := range specs {
		if admitted, _ := s.checkSpec(r, &specs[i]); admitted || s.dependsOnRecall(r, &specs[i]) {
			missing--
		}
	}
	return missing <= 0
}

// dependsOnRecall reports whether an unavailable name might become available to a try just because
// cached grants are returned.
func (s *State) dependsOnRecall(r *request, w *LockSpec) bool {
	if s.gateOf(r, w.Name) != "" {
		return false
	}
	l := s.lock(w.Name)
	if l == nil {
		return w.Kind == KindPrefix && s.isCachedBelow(w.Name)
	}
	switch first := s.firstInLine(l); {
	case first == nil || !first.before(r):
	case first.awaitsRecall:
		if l.fits(w.Mode, w.Permits, w.Limit) { // that try might fail, or share the lock
			return true
		}
	case w.Mode != Shared || l.mode != Exclusive:
		// Only a reader can share the lock with an ordinary waiter, and only if that waits for a
		// writer.
		return false
	}
	ordinary := l.holds - l.cached
	switch {
	case w.Kind == KindPrefix:
		return ordinary == 0 && s.isCachedBelow(w.Name)
	case r.converts != 0:
		return l.cached > 0 && ordinary == 1
	default:
		return l.cached > 0 && (ordinary == 0 || w.Mode == Shared && l.mode == Shared)
	}
}

// isCachedBelow reports whether a name below a prefix is cached, or has just been returned and is
// about to be deleted or to become dormant. It reports false if the first name below is held as an
// ordinary lock.
func (s *State) isCachedBelow(prefix string) bool {
	s.steps += 3
	switch l := s.locks.firstActiveBelow(prefix); {
	case l == nil || l.holds > l.cached:
		return false
	case l.holds == 0 && s.firstInLine(l) == nil:
		return true
	}
	first, found := firstFrom(s.cached, heldName{name: prefix + "\x00", cached: true})
	return found && IsBelow(first.name, prefix)
}

// reviewTry fails the first try in a name's queue if it is decided. That wakes the queue again, for
// the next one.
func (s *State) reviewTry(name string) {
	if w := s.firstTry(name); w != nil && !s.isEnding(w) && !s.mayYetBeGranted(&w.request, w.specs) {
		s.refuseWaiter(w, StatusBusy)
		s.refuseKey(idempotencyKey{w.session, w.key}, StatusBusy)
	}
}

// firstTry returns the first try in a name's queue, or nil.
func (s *State) firstTry(name string) *waiter {
	if s.tries.Len() == 0 {
		return nil
	}
	if e, found := firstFrom(s.tries, firstOf(name)); found && e.spec.Name == name {
		return e.waiter
	}
	return nil
}

// wakeTries makes handOver review the tries that might have depended on a cached grant of a name.
func (s *State) wakeTries(name string) {
	if s.tries.Len() == 0 {
		return
	}
	s.wakeQueue(name)
	for prefix := range prefixesOf(name) {
		if l := s.prefixLock(prefix); l != nil && l.waiting > 0 {
			s.wakeQueue(l.name)
		}
	}
}

// indexTry adds a try to State.tries.
func (s *State) indexTry(w *waiter) {
	for i := range w.entries {
		s.tries.ReplaceOrInsert(&w.entries[i])
	}
}

// isTransient reports whether deadlock detection ignores a waiter, because it leaves soon whatever
// the others do.
func (s *State) isTransient(w *waiter) bool { return w.awaitsRecall || s.isEnding(w) }

// isTryingConversion reports whether a waiter is a try at the head of its queues.
func (w *waiter) isTryingConversion() bool { return w.awaitsRecall && w.converts != 0 }
