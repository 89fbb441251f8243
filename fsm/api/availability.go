package api

import "slices"

// A name without a holder can still be taken: an earlier waiter keeps requests out. This file is
// the only place that says so to readers. It works on a LockView, so a remote client gets the same
// answer as a node. The answer agrees with fsm.State.checkSpec, except while wakeups are deferred
// (postponed in fsm/apply.go).
//
// A view's lists can be truncated, so the answer rests on what the state machine has put into the
// view, and needs only one holder and one waiter.
//
// For an exclusive lock, the answer flips only with a Change: one of the name's own grants, or one
// of its waits with Change.Unheld.

// Availability says whether a name is taken, and by whom. It is zero if the name is available.
// Otherwise it has either a Holder or a Waiter, which point into the LockView.
type Availability struct {
	Holder *HolderView // the first of those that leave no room
	Waiter *WaiterView // an earlier request
}

// Taken reports whether a new request would have to wait.
func (a Availability) Taken() bool { return a != Availability{} }

// Availability is AvailabilityFor an exclusive request of the kind that the name is in use as, or
// for one permit of a semaphore.
func (l *LockView) Availability() Availability {
	if l.Kind == KindSemaphore {
		return l.AvailabilityFor(LockSpec{Kind: l.Kind, Mode: Counted, Permits: 1, Limit: l.Limit})
	}
	return l.AvailabilityFor(LockSpec{Kind: KindLock, Mode: Exclusive})
}

// AvailabilityFor says what a new request would wait for, if it presents no holder's credential. It
// ignores want.Name.
func (l *LockView) AvailabilityFor(want LockSpec) Availability {
	if len(l.Holders) > 0 && !l.hasRoom(&want) {
		return Availability{Holder: &l.Holders[0]}
	}
	return Availability{Waiter: l.FirstInLine()}
}

// hasRoom is lock.fits for a view with holders.
func (l *LockView) hasRoom(want *LockSpec) bool {
	if want.Mode != Counted || l.Holders[0].Mode != Counted {
		return want.Mode == Shared && l.Holders[0].Mode == Shared
	}
	if len(l.OnlyLimits) > 0 && !slices.Contains(l.OnlyLimits, want.Limit) {
		return false
	}
	// Holders without a total prove no room: a node of 0.1.0 sends none.
	//fault:missing-total-is-room l.PermitsHeld > 0 -> true
	return l.PermitsHeld > 0 && uint64(l.PermitsHeld)+uint64(want.Permits) <= uint64(min(want.Limit, l.Limit))
}

// ListsAllHolders reports whether Holders is complete. Otherwise a hold that it lacks might exist.
func (l *LockView) ListsAllHolders() bool { return len(l.Holders) >= int(l.Holds) }

// FirstInLine returns the first waiter that a new request cannot pass, or nil.
func (l *LockView) FirstInLine() *WaiterView {
	for i := range l.Waiters {
		if w := &l.Waiters[i]; !w.Skipped && !w.Reenters {
			return w
		}
	}
	return nil
}

// PermitsFree returns how many of a semaphore's permits are not held. An earlier waiter can still
// keep a request from getting them. known is false if the name is no semaphore with holders.
func (l *LockView) PermitsFree() (free Permits, known bool) {
	return l.Limit - min(l.PermitsHeld, l.Limit), l.Kind == KindSemaphore && l.PermitsHeld > 0
}
