// Package display names holders and waiters, so that lockd ls, lockd top and the dashboard agree.
package display

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// Holder names a lock's holder: the session's label, the person or Terraform run in its note, or
// both. A lock acquired by a Redis command or a single HTTP request has neither, so the client's
// identity is used. The result is not escaped.
func Holder(h *api.HolderView) string {
	switch n, ok := noteOf(h); {
	case ok && n.Who != "" && n.Operation == admin.NoteRun && h.Label != "":
		return h.Label + " for " + n.Who
	case ok && n.Who != "":
		return n.Holder()
	case h.Label != "":
		return h.Label
	case h.Session != api.ReservedSession:
		return "session " + h.Session.String()
	}
	return strings.TrimSpace(h.Identity + " (no session)")
}

// Detail returns what Holder omits: the reason in the hold's note, or else its owner or value.
func Detail(h *api.HolderView) string {
	if n, ok := noteOf(h); ok {
		return n.Why()
	}
	if h.IsMinHold() {
		return "" // an opaque number
	}
	return admin.ShownOwner(h.Owner)
}

// noteOf is admin.NoteOf, but also finds the note of a wait for a manual hold. That has a session's
// kind of note, although it has no session and so no label.
func noteOf(h *api.HolderView) (admin.Note, bool) {
	if h.Session == api.ReservedSession && h.Label == "" && !h.ByValue && strings.HasPrefix(h.Owner, admin.OwnerPrefix) {
		return admin.NoteOf(&api.HolderView{Label: "-", Owner: h.Owner})
	}
	return admin.NoteOf(h)
}

// JobCommand returns the command that shows a job, even one that is named like a subcommand.
func JobCommand(name string) string {
	if slices.Contains([]string{"schedule", "expect", "forget"}, name) {
		return "lockd jobs -- " + name
	}
	return usertext.Command("lockd jobs", name)
}

// OfWaiter returns a waiter as an argument for Holder and Detail.
func OfWaiter(w *api.WaiterView) *api.HolderView {
	return &api.HolderView{Session: w.Session, Label: w.Label, Owner: w.Owner}
}

// OfChange returns a change's party as an argument for Holder and Detail.
func OfChange(c *api.Change) *api.HolderView {
	return &api.HolderView{
		Session: c.Session, Label: cmp.Or(c.Alias, c.Label), Identity: c.Identity, Owner: c.Owner, ByValue: c.ByValue,
	}
}
