package cli

import (
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// whyInListMax is how many characters of a reason a list has.
const whyInListMax = 60

// Holder says who holds a lock: a person or a run of Terraform by its note, otherwise the label of a session. A lock
// that was acquired by a Redis command, or by a single HTTP request, has neither: then it is the client's identity.
func Holder(h *fsm.HolderView) string {
	if n, ok := admin.NoteOf(h); ok {
		return Printable(n.Holder())
	}
	if h.Label == "" {
		return Printable(strings.TrimSpace(h.Identity + " (no session)"))
	}
	return Printable(h.Label)
}

// HeldFor is how long a holder has had a lock.
func HeldFor(h *fsm.HolderView) fsm.Duration {
	n, _ := admin.NoteOf(h)
	return h.Held + fsm.Duration(n.Before)
}

// Holding says who holds a lock, since when, until when if that is known, and why: "anna since 14:02 until 16:02: release freeze". The times are those of the clock
// that says now.
func Holding(h *fsm.HolderView, now time.Time) string {
	return Holder(h) + " since " + clock(now.Add(-time.Duration(HeldFor(h))), now) + untilAndWhy(h, now, -1)
}

// HolderInList is Holding for a list that has a column for how long.
func HolderInList(h *fsm.HolderView, now time.Time) string {
	return Holder(h) + untilAndWhy(h, now, whyInListMax)
}

// untilAndWhy is empty for a session, which ends when it is no longer renewed.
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

// clock is a time as people say it: with the day if that is another.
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
