package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// Suppose s1 holds a, s2 waits for a and b at once, and s1 then requests b. Both follow a rule that
// prevents deadlocks, and b is free, yet s1 is behind s2, which waits for s1. Such a cycle is
// broken without failing a request: s1 passes s2, and is granted b as soon as it fits.
//
// Only a request in a cycle passes. The waiters ahead of it could not have been granted before it
// ended, and they keep their positions. It need not be the request that closed the cycle, and its
// hold can block them through other waiters.
//
// So programs that take their locks either at once, or one at a time in a common order, never
// deadlock. Turns fall along a queue, so each of their cycles has a hold. Names rise from a hold to
// its holder's request, so somewhere the cycle leads from such a request to an earlier waiter that
// lacks another name. That request passes.
//
// The audit would find every such cycle, but can take a second. So a handover searches briefly too.

// isHeadedBySet reports whether the first waiter in a lock's line wants several names.
func (s *State) isHeadedBySet(l *lock) bool {
	first := s.firstInLine(l)
	return first != nil && len(first.specs) > 1
}

// mayPass reports whether a waiter may be granted out of turn, if it is in a cycle. A queue that is
// shown in the keyspace is also ordered there (I10).
func (s *State) mayPass(w *waiter) bool {
	isPlain := len(w.specs) == 1 && w.need == 0 && !w.isConversion() && w.manual == nil && w.keyHash == ""
	if !w.detect || !isPlain {
		return false
	}
	l := s.lock(w.specs[0].Name)
	//fault:etcd-queue-is-passed !l.shown -> true
	return l != nil && !l.shown && !s.isInside(w, l)
}

// isInside reports whether a waiter is nested in a grant of the lock, or would join its owner's
// hold. If such a reader passed, overlapping reads could keep a writer out forever.
func (s *State) isInside(w *waiter, l *lock) bool {
	s.steps += len(w.within)
	return s.ownHold(l, &w.holder) != nil || slices.ContainsFunc(w.within, func(ref api.GrantRef) bool {
		return s.grants.Has(&grant{session: ref.Session, id: ref.Grant, name: l.name})
	})
}

// nextPasser returns a waiter that can pass now, and for which the first one in a lock's line is
// waiting, or nil. That one wants several names.
func (s *State) nextPasser(l *lock, first *waiter) *waiter {
	if l.waiting == 1 || !s.mightHavePasser() {
		return nil
	}
	g := newWaitGraph(s)
	return g.passerFor(g.search(first, passSearchSteps))
}

// mightHavePasser is a cheap test that spares most handovers their search: a passer is audited, and
// wants one name, which has room for it.
func (s *State) mightHavePasser() (found bool) {
	if s.audited.Len() > passScanMax {
		//fault:crowd-hides-passer true -> false
		return true
	}
	ordered.Ascend(s.audited, func(w *waiter) bool {
		s.steps++
		spec := &w.specs[0]
		found = len(w.specs) == 1 && s.lock(spec.Name).fits(spec.Mode, spec.Permits, spec.Limit)
		return !found
	})
	return found
}

// passerFor returns a waiter that can pass now, in a cycle that n is in or behind, or nil. One that
// can pass once its holders have released is not stuck, and must not hide n's other cycles. So the
// search continues without it, and might clear n.
func (g *waitGraph) passerFor(n *waitNode) *waiter {
	for g.hasSet && !n.cleared && !g.isSpent() {
		for _, in := range g.s.cycleOf(n) {
			if g.isSpent() || in.obstacle.hold != nil || len(in.blocker.specs) == 1 || !g.s.mayPass(in.waiter) {
				continue
			}
			spec := &in.specs[0]
			//fault:passer-ignores-holders true
			if g.s.lock(spec.Name).fits(spec.Mode, spec.Permits, spec.Limit) { // I1
				return in.waiter
			}
			g.clear(in)
		}
		if len(g.todo) == 0 {
			break
		}
		g.examine()
	}
	return nil
}

// wakePasser wakes a queue in which a waiter that the search has left blocked might pass, and
// reports whether there is one. The search does not simulate that, so it then has no verdict.
func (d *deadlockSearch) wakePasser() bool {
	for _, w := range d.met {
		spec := &w.specs[0]
		end := d.ends[spec.Name]
		if d.waiters[w].granted > 0 || !end.isAtSet || !end.kept.admits(spec) {
			continue
		}
		d.s.visitsLeft -= len(w.within)
		if d.s.visitsLeft <= 0 || d.s.mayPass(w) {
			d.s.wakeQueue(spec.Name)
			return true
		}
	}
	return false
}
