package api

import "slices"

// A name without a holder can still be taken: an earlier waiter keeps requests out. This file is
// the only place that says so to readers. It works on a LockView, so a remote client gets the same
// answer as a node. The answer agrees with fsm.State.checkSpec, except while wakeups are deferred
// (postponed in fsm/apply.go).
//
// A view's lists can be truncated, so the answer rests on what the state machine has put into the
// view, and needs only one holder and one waiter. A view from an older node lacks some of that. The
// lists then decide, and what they cannot prove to be available is taken.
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
	held := uint64(l.PermitsHeld)
	if held == 0 { // from an older node
		if !l.ListsAllHolders() {
			return false
		}
		for i := range l.Holders {
			held += uint64(l.Holders[i].Permits)
		}
	}
	return held+uint64(want.Permits) <= uint64(min(want.Limit, l.Limit))
}

// ListsAllHolders reports whether Holders is complete. Otherwise a hold that it lacks might exist.
func (l *LockView) ListsAllHolders() bool { return len(l.Holders) >= int(l.Holds) }

// FirstInLine returns the first waiter that a new request cannot pass, or nil.
func (l *LockView) FirstInLine() *WaiterView {
	for i := range l.Waiters {
		if w := &l.Waiters[i]; !w.Skipped && !w.Reenters && !l.reenters(w) {
			return w
		}
	}
	return nil
}

// reenters is WaiterView.Reenters for a view from an older node. It considers only readers, since
// any other hold keeps new requests out anyway.
func (l *LockView) reenters(w *WaiterView) bool {
	return w.Mode == Shared && w.Session != ReservedSession && slices.ContainsFunc(l.Holders, func(h HolderView) bool {
		return h.Session == w.Session && h.Owner == w.Owner && h.Mode == Shared && h.Count < ReentryMax
	})
}

// PermitsFree returns how many of a semaphore's permits are not held. An earlier waiter can still
// keep a request from getting them. known is false if the name is no semaphore with holders, or if
// the view is from an older node.
func (l *LockView) PermitsFree() (free Permits, known bool) {
	return l.Limit - min(l.PermitsHeld, l.Limit), l.Kind == KindSemaphore && l.PermitsHeld > 0
}
