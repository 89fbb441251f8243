package backend

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A DeadlockError is the ErrDeadlock of an acquire that would have completed a cycle of waits.
type DeadlockError struct {
	// Cycle starts with the rejected acquire and ends with a lock that its owner holds or is nested
	// in. It is empty if the service did not report it. Names that the client has no right to read
	// are empty.
	Cycle []api.Link
	// StaysDetached is api.Result.StaysDetached.
	StaysDetached bool
}

// Error lists the cycle, one link per line.
func (e *DeadlockError) Error() string {
	text := ErrDeadlock.Error()
	for _, l := range e.Cycle {
		text += "\n  " + usertext.Line(l.String())
	}
	if e.StaysDetached {
		text += "\nIf this worker fails, its lock stays held for its ticket, so a retry can meet the same cycle: " +
			"discard the ticket, or detach all of these locks as one"
	}
	return text
}

// ShownLinks returns a copy of links with each party as ShownParty returns it.
func ShownLinks(links []api.Link) []api.Link {
	all := slices.Clone(links)
	for i := range all {
		all[i].Waiter, all[i].Blocker = ShownParty(all[i].Waiter), ShownParty(all[i].Blocker)
	}
	return all
}

// ShownParty returns a party for use in a sentence: without a generated owner, and with the name
// and the reason instead of a note in JSON.
func ShownParty(p api.Party) api.Party {
	switch n, ok := admin.NoteOf(&api.HolderView{Session: p.Session, Owner: p.Owner}); {
	case ok:
		p.Label, p.Owner = n.Holder(), n.Why()
	case (&api.HolderView{Session: p.Session, Label: p.Label}).IsMinHold():
		p.Owner = ""
	default:
		p.Owner = admin.ShownOwner(p.Owner)
	}
	return p
}

// Is matches ErrDeadlock.
func (e *DeadlockError) Is(target error) bool { return target == ErrDeadlock }

// AppendBlocking appends the locks of an enclosing grant that can block an acquire. The same owner
// reenters a lock, but permits are never reentrant.
func AppendBlocking(held, enclosing []api.LockSpec, sameOwner bool) []api.LockSpec {
	for _, spec := range enclosing {
		if !sameOwner || spec.Permits > 0 {
			held = append(held, spec)
		}
	}
	return held
}

// OwnCycle returns the cycle of a caller that wants locks which its own held ones keep it from
// getting, or nil. It is all that can be detected without capability.Set.Deadlocks.
func OwnCycle(self api.Party, held, wants []api.LockSpec) []api.Link {
	for _, want := range wants {
		free := want.Limit
		for _, has := range held {
			if has.Name != want.Name || has.Kind != want.Kind || has.Limit != want.Limit {
				continue // another lock, or the backend's ErrConflict
			}
			free -= min(free, has.Permits)
			if want.Mode == api.Exclusive || has.Mode == api.Exclusive || want.Permits > free {
				return []api.Link{{Name: want.Name, Mode: want.Mode, Waiter: self, Blocker: self, Has: has.Mode}}
			}
		}
	}
	return nil
}
