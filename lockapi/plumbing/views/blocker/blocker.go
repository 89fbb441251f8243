// Package blocker tells a refused acquire who was in its way. It is separate from package query,
// whose cron parser the Redis and etcd backends must not link.
package blocker

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/display"
)

// Add names who was in the way in the outcomes of the last entry that s has applied. It
// does nothing unless s records refusals.
func Add(s *fsm.State, outcomes []api.Outcome) {
	refusals := s.Refusals()
	for i := range refusals {
		r := &refusals[i]
		for at := range outcomes {
			if o := &outcomes[at]; o.Kind == r.Kind && o.Key == (api.Key{Class: api.ClassSeq, Session: r.Session, Seq: r.Seq}) {
				o.Result.SetBlocker(blockerOf(r))
				outcomes = outcomes[at+1:]
				break
			}
		}
	}
}

// blockerOf takes only a client's name and the reason in its note. An owner can be a credential: it
// is the value of a Redis key, and has the hash of a hold key or a ticket.
func blockerOf(r *fsm.Refusal) api.Blocker {
	if w := r.Waiter; w != nil {
		b := api.Blocker{Name: r.Spec.Name, Who: display.Holder(display.OfWaiter(w)), Role: api.BlockerWaits, For: w.Waiting}
		if r.Spec.Mode == api.Shared && w.Mode == api.Exclusive {
			b.Role = api.BlockerWrites
		}
		return b
	}
	h := *r.Holder
	if h.ByValue && !h.Manual {
		h.Owner = "" // even if it looks like a note
	}
	b := api.Blocker{Name: r.Spec.Name, Who: display.Holder(&h), Role: api.BlockerHolds, For: h.Held}
	note, noted := admin.NoteOf(&h)
	if noted {
		b.Why, b.For = note.Why(), b.For+api.Duration(max(note.Before, 0))
	}
	// The end of a session's hold moves with every renewal.
	if (noted && note.Operation != admin.NoteRun || h.IsMinHold()) && h.Ends() {
		b.Left = max(h.Expires, 0)
	}
	return b
}
