package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// An owner that acquires a lock that it holds re-enters it. The new grant joins the owner's hold
// and shares its token, so re-entry changes neither the number of holds (I1) nor the counter (I3).

// ownHold returns the first grant of the holder's hold on a lock, or nil.
func (s *State) ownHold(l *lock, h *holder) *grant {
	if l.mode == 0 {
		return nil
	}
	p := &s.probe.hold
	p.session = h.session
	p.kind = h.kind
	p.owner = h.owner
	if g := l.holders.first(p); g != nil && sameHold(g, p) && g.mode != api.Counted {
		return g
	}
	return nil
}

// remainingHold returns the first remaining grant of a hold that has lost one, or nil. The
// lock's tally must still count the lost grant.
func (s *State) remainingHold(l *lock, lost *grant) *grant {
	if l.grants == l.holds {
		return nil // no hold has more than one grant
	}
	of := lost.holder()
	return s.ownHold(l, &of)
}

// depth returns the number of grants in g's hold.
func (g *grant) depth() uint32 {
	if g.count == nil {
		return 1
	}
	return *g.count
}

// join counts g as another grant of first's hold.
func (g *grant) join(first *grant) {
	if first.count == nil {
		one := uint32(1)
		first.count = &one
	}
	g.count = first.count
	*g.count++
}

// checkReentry is checkSpec for a request whose owner holds the lock. g is the hold's first grant.
func (s *State) checkReentry(l *lock, g *grant, r *request, spec *api.LockSpec) (admitted bool, refusal api.Result) {
	if r.isConversion() { // not plain
		return s.converts(l, g, spec.Mode), api.Result{}
	}
	if g.mode != spec.Mode || g.ticket != "" { // a resumed grant must be all of its hold
		return false, api.Result{Status: api.StatusModeConflict}
	}
	if n := g.depth(); n >= api.ReentryMax {
		return false, api.OverLimit(api.LimitReentry, uint64(n+1))
	}
	return true, api.Result{}
}

// reenters reports whether the owner already holds the lock in the requested mode. Re-entry
// bypasses the queue, or an owner would deadlock behind a waiter for its own lock. A waiter that is
// blocked only by its other names therefore does not block this queue, until its owner releases the
// lock and its position counts again. State.lines omits such waiters.
//
// Semaphores are not reentrant: each acquire takes more permits. A hold with ReentryMax grants
// cannot be re-entered until one is released.
func (s *State) reenters(l *lock, h *holder, mode api.Mode) bool {
	g := s.ownHold(l, h)
	return g != nil && g.mode == mode && g.depth() < api.ReentryMax
}

// updateReentries records which of a holder's waiters re-enter the lock, after its hold has
// changed. It reports whether any does.
func (s *State) updateReentries(l *lock, h holder) (any bool) {
	if l.waiting == 0 {
		return false
	}
	s.ownersQueue(h, l.name, 0, func(e *queueEntry) bool {
		s.steps++
		if s.reenters(l, &h, e.spec.Mode) {
			any = true
			s.leaveLine(e)
		} else if !s.isSkipped(l, e.waiter) {
			s.joinLine(e)
		}
		return true
	})
	return any
}

// wakeAfterExit wakes the waiters that might be grantable because g's hold has one grant fewer.
func (s *State) wakeAfterExit(l *lock, g *grant) {
	switch left := g.depth(); {
	case l.waiting == 0:
	case left == api.ReentryMax-1: // the owner can re-enter again, so its waiters stop blocking others
		s.updateReentries(l, g.holder())
		s.wakeOwner(g)
		s.wakeQueue(l.name)
	case left == 1:
		s.wakeConversion(l) // hook
	}
}

// wakeOwner makes handOver check the waiters of g's owner for g's name.
func (s *State) wakeOwner(g *grant) {
	s.wakeups = append(s.wakeups, wakeup{name: g.name, entered: true, holder: g.holder()})
}

// grantReentries grants waiters whose owner now holds the name, wherever they are in the queue.
func (s *State) grantReentries(m wakeup) {
	for e := s.ownersWaiter(&m, 0); e != nil; e = s.ownersWaiter(&m, e.waiter.turn) {
		s.steps++
		if s.reenters(s.lock(m.name), &m.holder, e.spec.Mode) && s.grantable(e.waiter) {
			s.grantWaiter(e.waiter, "")
		}
	}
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
// false. It omits requests for permits, which never re-enter, and have no OwnerWaitersMax.
func (s *State) ownersQueue(h holder, name string, after api.WaiterID, visit func(*queueEntry) bool) {
	p := &s.probe.outer
	p.spec.Name = name
	p.waiter.holder = h
	p.waiter.turn = after + 1
	p.entry = queueEntry{waiter: &p.waiter, spec: &p.spec}
	ordered.AscendFrom(s.ownerQueues, &p.entry, func(e *queueEntry) bool {
		return e.spec.Name == name && e.waiter.holder == h && e.spec.Mode != api.Counted && visit(e)
	})
}

// ownerQueueLess orders by holder, name and turn, with requests for permits last in each name.
func ownerQueueLess(a, b *queueEntry) bool {
	switch v, w := a.waiter, b.waiter; {
	case v.holder != w.holder:
		return v.holder.less(&w.holder)
	case a.spec.Name != b.spec.Name:
		return a.spec.Name < b.spec.Name
	case (a.spec.Mode == api.Counted) != (b.spec.Mode == api.Counted):
		return b.spec.Mode == api.Counted
	default:
		return v.turn < w.turn
	}
}
