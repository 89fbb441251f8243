package backend

import (
	"cmp"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// BlockerOf names the client that has taken a name, and returns the reason in its note, if any.
func BlockerOf(a api.Availability) (who, why string) {
	if w := a.Waiter; w != nil {
		return api.Party{Session: w.Session, Label: w.Label, Owner: admin.ShownOwner(w.Owner)}.String(), ""
	}
	h := a.Holder
	if n, ok := admin.NoteOf(h); ok {
		return cmp.Or(n.Holder(), h.Label), n.Why()
	}
	return ShownParty(api.Party{Session: h.Session, Label: h.Label, Owner: h.Owner}).String(), ""
}

// ExplainTaken completes the sentence "NAME is ..." for a taken name, without any times:
// `below "deploy/", which is held by anna (release freeze)`.
func ExplainTaken(a api.Availability) string {
	who, why := BlockerOf(a)
	if why != "" {
		who += " (" + why + ")"
	}
	return a.Describe(who)
}
