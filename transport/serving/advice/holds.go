package advice

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// An owner identifies grants that belong together, as in the state machine.
type owner struct {
	session api.SessionID
	id      string
}

// A held is a lock and the mode in which it is held.
type held struct {
	name string
	mode api.Mode
}

// A hold is a grant with all its locks.
type hold struct {
	names  []held
	first  [1]held // backs names while there is only one
	within api.GrantRef
}

// holds tracks the most recent grants.
type holds struct {
	grants   recent[api.GrantRef, *hold]
	owners   recent[owner, []api.GrantRef] // only owners that can have several grants
	followUp followUp
	ended    *hold // the last hold to end; a conversion inherits its nesting
}

// A followUp identifies a grant that is not a new request: it completes a wait or a conversion.
type followUp struct {
	at   api.Index
	by   owner
	name string // "" after a wait
}

func newHolds() holds {
	return holds{grants: newRecent[api.GrantRef, *hold](holdsMax), owners: newRecent[owner, []api.GrantRef](holdsMax)}
}

// add records a change. If the change is a lock request, add returns the locks that the client
// already held.
func (h *holds) add(c *api.Change) (before []held) {
	by, ref := owner{c.Session, c.Owner}, api.GrantRef{Session: c.Session, Grant: c.Grant}
	switch c.Kind {
	case api.ChangeQueued:
		return h.before(c, by, ref)
	case api.ChangeLeft:
		if c.Reason == api.StatusOK {
			h.followUp, h.ended = followUp{c.Index, by, ""}, nil
		}
	case api.ChangeEnded:
		h.followUp = followUp{c.Index, by, c.Name}
		h.end(c, by, ref)
	case api.ChangeGranted:
		switch h.followUp {
		case followUp{c.Index, by, ""}:
		case followUp{c.Index, by, c.Name}:
			if h.ended != nil {
				c.Within = h.ended.within
			}
		default:
			before = h.before(c, by, ref)
		}
		h.begin(c, by, ref)
	case api.ChangeExtended, api.ChangeLine, api.ChangeMessage:
		// No hold begins or ends.
	}
	return before
}

// canHoldSeveral reports whether an owner can have several grants. A generated owner has only one.
func canHoldSeveral(by owner) bool {
	return admin.ShownOwner(by.id) == by.id && by != owner{}
}

func (h *holds) begin(c *api.Change, by owner, ref api.GrantRef) {
	grant, known := h.grants.get(ref)
	if !known {
		grant = &hold{within: c.Within}
		grant.names = grant.first[:0]
		h.grants.put(ref, grant)
		if canHoldSeveral(by) {
			all, _ := h.owners.get(by)
			if len(all) == heldMax {
				all = slices.Delete(all, 0, 1)
			}
			h.owners.put(by, append(all, ref))
		}
	}
	grant.names = append(grant.names, held{c.Name, c.Mode})
}

func (h *holds) end(c *api.Change, by owner, ref api.GrantRef) {
	grant, known := h.grants.get(ref)
	h.ended = grant
	if !known {
		return
	}
	grant.names = slices.DeleteFunc(grant.names, func(n held) bool { return n.name == c.Name })
	if len(grant.names) > 0 {
		return
	}
	h.grants.remove(ref)
	if !canHoldSeveral(by) {
		return
	}
	all, _ := h.owners.get(by)
	all = slices.DeleteFunc(all, func(other api.GrantRef) bool { return other == ref })
	if len(all) > 0 {
		h.owners.put(by, all)
	} else {
		h.owners.remove(by)
	}
}

// before returns the locks that a requester already holds, through the same owner or through
// enclosing grants. It returns nil if they include the requested lock.
func (h *holds) before(c *api.Change, by owner, ref api.GrantRef) (all []held) {
	add := func(other api.GrantRef) *hold {
		grant, known := h.grants.get(other)
		if !known || other == ref {
			return nil
		}
		all = append(all, grant.names...)
		return grant
	}
	if canHoldSeveral(by) {
		owned, _ := h.owners.get(by)
		for _, other := range owned {
			add(other)
		}
	}
	for outer := c.Within; outer.Grant != 0 && len(all) < heldMax; {
		grant := add(outer)
		if grant == nil {
			break
		}
		outer = grant.within
	}
	if slices.ContainsFunc(all, func(n held) bool { return n.name == c.Name }) {
		return nil
	}
	return all[:min(len(all), heldMax)]
}
