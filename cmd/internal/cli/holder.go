package cli

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// whyInListMax is the maximum length of a reason in a list, in characters.
const whyInListMax = 60

// Holder names a lock's holder, for a terminal.
func Holder(h *api.HolderView) string { return Printable(display.Holder(h)) }

// HeldFor returns how long a holder has held a lock, or api.NotRecorded.
func HeldFor(h *api.HolderView) api.Duration {
	if h.Held == api.NotRecorded {
		return h.Held
	}
	n, _ := admin.NoteOf(h)
	return h.Held + api.Duration(n.Before)
}

// Holding describes who holds a lock, since and until when (if known), and why: "anna since 14:02
// until 16:02: release freeze". Times are computed from now.
func Holding(h *api.HolderView, now time.Time) string {
	return Holder(h) + since(HeldFor(h), now) + orEarlier(h, now) + untilAndWhy(h, now, -1)
}

// orEarlier qualifies the start of a hold that was requested well before it seems to have begun.
// Either the request has waited, or the cluster has been down since, which HeldFor does not count.
func orEarlier(h *api.HolderView, now time.Time) string {
	n, _ := admin.NoteOf(h)
	if h.Held == api.NotRecorded || n.Created.IsZero() || now.Sub(n.Created)-time.Duration(HeldFor(h)) < time.Minute {
		return ""
	}
	return " or earlier"
}

// since returns " since 14:02" for something that has lasted for d, or "" if that is not recorded.
func since(d api.Duration, now time.Time) string {
	if d == api.NotRecorded {
		return ""
	}
	return " since " + backend.Clock(now.Add(-time.Duration(d)), now)
}

// Blocker says why a request cannot have a lock now, as in "held by anna since 14:02". A holder
// that would admit the request is not the reason: a reader is blocked by a waiting writer, and not
// by the other readers. key is the request's hold key, if any. The result is "" if nothing blocks
// the request.
func Blocker(lock *api.LockView, want api.LockSpec, key string, now time.Time) string {
	switch a := withoutOwnHold(*lock, want, key).AvailabilityFor(want); {
	case a.Holder != nil:
		return "held by " + Holding(a.Holder, now)
	case a.Waiter == nil:
		return ""
	case want.Mode == api.Shared && a.Waiter.Mode == api.Exclusive:
		return "a writer is ahead in the queue: " + Waiting(a.Waiter, now)
	default:
		return "another client is ahead in the queue: " + Waiting(a.Waiter, now)
	}
}

// withoutOwnHold returns a lock without the manual hold that a request's hold key opens.
func withoutOwnHold(lock api.LockView, want api.LockSpec, key string) *api.LockView {
	if key == "" || want.Mode == api.Shared || len(lock.Holders) == 0 {
		return &lock
	}
	if n, _ := admin.NoteOf(&lock.Holders[0]); n.KeyHash == api.HashHoldKey(key) {
		lock.Holders, lock.Waiters = lock.Holders[1:], nil // the others wait for that hold
		lock.Limit = 1                                     // guests exclude each other, even with permits
	}
	return &lock
}

// Waiting describes who waits for a lock, and since when (if known): "anna, waiting since 14:02".
func Waiting(w *api.WaiterView, now time.Time) string {
	return Printable(backend.WaiterName(w)) + ", waiting" + since(w.Waiting, now)
}

// RecallMark returns what follows the name of a holder, to show whether it has been recalled.
func RecallMark(recalled bool) string {
	if recalled {
		return " (wanted)"
	}
	return ""
}

// HolderInList is like Holding, for a list that shows the duration in its own column.
func HolderInList(h *api.HolderView, now time.Time) string {
	return Holder(h) + RecallMark(h.Recalled) + untilAndWhy(h, now, whyInListMax)
}

// untilAndWhy omits the end of a session's hold, which moves with every renewal.
func untilAndWhy(h *api.HolderView, now time.Time, whyMax int) (text string) {
	n, ok := admin.NoteOf(h)
	if !ok && !h.IsMinHold() {
		return ""
	}
	if h.Ends() && n.Operation != admin.NoteRun {
		text = " until " + backend.Clock(now.Add(time.Duration(h.Expires)), now)
	}
	why := []rune(Printable(n.Why()))
	if whyMax > 0 && len(why) > whyMax {
		why = append(why[:whyMax-1], '…')
	}
	if len(why) > 0 {
		text += ": " + string(why)
	}
	return text
}
