package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// An acquire that does not wait, a try, must not fail because of a cached grant that is not in use.
// Only its holder knows that. So a try whose result depends on cached grants joins the queue, which
// recalls them. It is granted like any waiter, and gets StatusBusy as soon as no response to a
// recall could make it grantable.
//
// Such a try blocks names that it might never get. So a later try that it blocks, in a queue, at a
// gate or below a prefix, waits for its result too.
//
// Trying is the way to avoid a deadlock, so deadlock detection ignores these waiters.

// tryBlocked responds to a try that cannot be granted now. blocked is the index of the first
// unavailable name.
func (s *State) tryBlocked(ss *session, r *request, c *api.Command, hash uint64, blocked int) api.Result {
	refusal := s.refuseTry(r, c, blocked)
	//fault:try-ignores-cache false
	if s.cached.Len()+s.tries.Len() > 0 && refusal.Status == api.StatusBusy && s.mayYetBeGranted(r, c.Specs, tryScanMax) {
		refusal = s.checkWaitLimits(ss, r, c)
		if refusal.Status == 0 {
			r.awaitsRecall = true
			return s.park(*r, c.Specs, tryWait, hash)
		}
		return refusal
	}
	s.refuseKey(r, refusal.Status)
	return refusal
}

// mayYetBeGranted reports whether enough of a try's names are available, or depend on a recall.
// It visits up to scan names below its prefixes.
func (s *State) mayYetBeGranted(r *request, specs []api.LockSpec, scan int) bool {
	s.steps += 2 * len(specs)
	missing := r.needed(len(specs))
	for i := range specs {
		if admitted, _ := s.checkSpec(r, &specs[i]); admitted || s.dependsOnRecall(r, &specs[i], max(scan/len(specs), 1)) {
			missing--
		}
	}
	return missing <= 0
}

// dependsOnRecall reports whether an unavailable name might become available to a try just because
// cached grants are returned, and earlier tries fail.
func (s *State) dependsOnRecall(r *request, spec *api.LockSpec, scan int) bool {
	l := s.lock(spec.Name)
	if l != nil && r.mayBeGuest(spec) && r.presents(l.value()) {
		first := s.firstGuest(l)
		return l.holds == 1 && first != nil && first.awaitsRecall
	}
	if s.firstFreeze(spec.Name) != nil {
		return false
	}
	if l != nil && spec.Kind == api.KindPrefix && s.overtakes(l, r) {
		scan = 1 // the first in line checks them
	}
	gate := s.gateOf(r, spec.Name)
	if gate != "" && s.staysClosed(gate, r) || spec.Kind == api.KindPrefix && s.isInUseBelow(spec.Name, scan) {
		return false
	}
	undecided := gate != "" || spec.Kind == api.KindPrefix
	if l == nil {
		return undecided
	}
	switch first := s.firstInLine(l); {
	case first == nil || !first.before(r):
	case first.awaitsRecall, spec.Mode != api.Exclusive && s.grantable(first): // it might leave room
		undecided = true
	case spec.Mode != api.Shared || l.mode != api.Exclusive:
		// Only a reader can share the lock with an ordinary waiter, and only if that waits for a
		// writer.
		return false
	}
	ordinary := l.holds - l.cached
	switch {
	case undecided && l.fits(spec.Mode, spec.Permits, spec.Limit):
		return true
	case r.isConversion():
		return l.cached > 0 && ordinary == 1
	default:
		return l.cached > 0 && (ordinary == 0 || spec.Mode == api.Shared && l.mode == api.Shared)
	}
}

// staysClosed reports whether a prefix's gate is closed to a request by more than a try.
func (s *State) staysClosed(prefix string, r *request) bool {
	l := s.prefixLock(prefix)
	return l != nil && s.isInUse(l, r)
}

// isInUse reports whether a lock has an ordinary hold, or is free for an ordinary waiter that is
// ahead of r.
func (s *State) isInUse(l *lock, r *request) bool {
	if l.holds > 0 {
		return l.holds > l.cached
	}
	first := s.firstInLine(l)
	return first != nil && !first.awaitsRecall && first.before(r) || s.firstFreeze(l.name) != nil
}

// isInUseBelow reports whether one of the first names below a prefix is in use. The others come
// into view as the cached ones are returned.
func (s *State) isInUseBelow(prefix string, left int) bool {
	for l := range from(s.locks.active, &lock{name: prefix + "\x00"}) {
		if left == 0 || !api.IsBelow(l.name, prefix) {
			break
		}
		s.steps++
		left--
		if s.isInUse(l, &request{turn: turnLast}) {
			return true
		}
	}
	return false
}

// reviewTries reviews the tries that a change of a lock can decide: those for the lock itself, for
// the prefixes above it and, if it is a prefix, for the names below.
func (s *State) reviewTries(l *lock) {
	if s.tries.Len() == 0 {
		return
	}
	names, scan := []string{l.name}, 1
	if s.prefixes > 0 && s.isInUse(l, &request{turn: turnLast}) {
		names, scan = slices.AppendSeq(names, api.Prefixes(l.name)), tryScanMax
		for e := range from(s.tries, firstOf(l.name+"\x00")) {
			if l.kind != api.KindPrefix || !api.IsBelow(e.spec.Name, l.name) || len(names) > triesReviewedMax {
				break
			}
			names = append(names, e.spec.Name)
		}
	}
	s.steps += len(names)
	enough := s.steps + triesReviewedMax*changeSteps
	for _, name := range slices.Compact(names) {
		if s.steps < enough {
			s.reviewTry(name, scan)
		}
	}
}

// reviewTry fails the first try in a name's queue if it is decided. That wakes the queue again, for
// the next one.
func (s *State) reviewTry(name string, scan int) {
	if w := s.firstTry(name); w != nil && !s.isEnding(w) && !s.mayYetBeGranted(&w.request, w.specs, scan) {
		s.refuseWaiter(w, api.StatusBusy)
		s.refuseKey(&w.request, api.StatusBusy)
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
	for prefix := range api.Prefixes(name) {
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

// unindexTry undoes indexTry.
func (s *State) unindexTry(w *waiter) {
	for i := range w.entries {
		s.tries.Delete(&w.entries[i])
	}
}

// isTransient reports whether deadlock detection ignores a waiter, because it leaves soon whatever
// the others do.
func (s *State) isTransient(w *waiter) bool { return w.awaitsRecall || s.isEnding(w) }

// isTryingConversion reports whether a waiter is a try at the head of its queues.
func (w *waiter) isTryingConversion() bool { return w.awaitsRecall && w.isConversion() }
