package advice

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// isStandby reports whether a wait is a campaign behind another candidate. lockd run and etcd's
// clients elect with plain locks, so their standbys cannot be told from waiters behind a hung
// holder, and are reported.
func (w *longWait) isStandby() bool {
	h := w.Availability.Holder
	if !w.Patient || w.Waiter.Disconnected || w.Availability.Reason != api.ReasonHeld {
		return false
	}
	if w.granted > 1 && h.Held < waitMin {
		return false // the lock keeps changing hands
	}
	return h.Mode == api.Exclusive && isCandidate(h) && isCandidate(display.OfWaiter(&w.Waiter))
}

// isCandidate reports whether the application has named the owner, as the clients' elections do.
func isCandidate(h *api.HolderView) bool {
	_, noted := admin.NoteOf(h)
	return h.Session != api.ReservedSession && !noted && admin.ShownOwner(h.Owner) != ""
}
