package advice

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/views/display"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// isStandby reports whether a wait looks like a healthy standby's. No request says that it is a
// campaign: lockd run and etcd's clients elect with plain locks. So a few clients that wait without
// a timeout behind a live holder pass for standbys, even if that holder hangs.
func (w *longWait) isStandby(v fsm.BriefView) bool {
	h := w.Availability.Holder
	if !w.Patient || w.Waiter.Disconnected || w.Availability.Reason != api.ReasonHeld || !couldLead(h) {
		return false
	}
	if w.granted > 1 && h.Held < waitMin {
		return false // the lock keeps changing hands
	}
	if isCandidate(h) && isCandidate(display.OfWaiter(&w.Waiter)) {
		return true
	}
	return v.Summary(w.name, 1).Waits <= standbysMax && !isBlocked(v, h.Session)
}

// couldLead reports whether a hold is exclusive, and lasts only while a process renews its session
// or its etcd lease.
func couldLead(h *api.HolderView) bool {
	hasLease := h.Label != "" && !h.IsMinHold() && h.Ends()
	return h.Mode == api.Exclusive && (h.Session != api.ReservedSession || hasLease)
}

// isCandidate reports whether the application has named the owner, as the clients' elections do.
func isCandidate(h *api.HolderView) bool {
	_, noted := admin.NoteOf(h)
	return h.Session != api.ReservedSession && !noted && admin.ShownOwner(h.Owner) != ""
}

// isBlocked reports whether a session has a long wait itself, as in an undeclared deadlock.
func isBlocked(v fsm.BriefView, id api.SessionID) bool {
	if id == api.ReservedSession {
		return false
	}
	waits := v.Session(id, 1).Waits
	return len(waits) > 0 && waits[0].Waiting >= waitMin
}
