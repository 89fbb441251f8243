package cli

import (
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// whyInListMax is the maximum length of a reason in a list, in characters.
const whyInListMax = 60

// Holder names a lock's holder: the person or Terraform run in its note, or else the session's
// label. A lock acquired by a Redis command or a single HTTP request has neither, so the client's
// identity is used.
func Holder(h *fsm.HolderView) string {
	if n, ok := admin.NoteOf(h); ok {
		return Printable(n.Holder())
	}
	if h.Label == "" {
		return Printable(strings.TrimSpace(h.Identity + " (no session)"))
	}
	return Printable(h.Label)
}

// HeldFor returns how long a holder has held a lock.
func HeldFor(h *fsm.HolderView) fsm.Duration {
	n, _ := admin.NoteOf(h)
	return h.Held + fsm.Duration(n.Before)
}

// Holding describes who holds a lock, since when, until when (if known) and why: "anna since 14:02
// until 16:02: release freeze". Times are computed from now.
func Holding(h *fsm.HolderView, now time.Time) string {
	return Holder(h) + " since " + clock(now.Add(-time.Duration(HeldFor(h))), now) + untilAndWhy(h, now, -1)
}

// HolderInList is like Holding, for a list that shows the duration in its own column.
func HolderInList(h *fsm.HolderView, now time.Time) string {
	return Holder(h) + untilAndWhy(h, now, whyInListMax)
}

// untilAndWhy returns "" for a session's hold, which has no fixed end.
func untilAndWhy(h *fsm.HolderView, now time.Time, whyMax int) (text string) {
	n, ok := admin.NoteOf(h)
	if !ok && !h.IsMinHold() {
		return ""
	}
	if h.Ends() {
		text = " until " + clock(now.Add(time.Duration(h.Expires)), now)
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

// clock formats a time, including the date unless it is today.
func clock(t, now time.Time) string {
	layout := "15:04"
	switch {
	case t.Year() != now.Year():
		layout = "2 January 2006 15:04"
	case t.YearDay() != now.YearDay():
		layout = "2 January 15:04"
	}
	return t.Format(layout)
}
