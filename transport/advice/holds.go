package advice

import (
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An owner is whose grants belong together, as the lock machine has it.
type owner struct {
	session fsm.SessionID
	id      string
}

// A held is a lock that somebody has.
type held struct {
	name string
	mode fsm.Mode
}

// A hold is a grant, with all its names.
type hold struct {
	names  []held
	within fsm.GrantRef
}

// holds are the latest grants, as far as they were seen.
type holds struct {
	grants   recent[fsm.GrantRef, *hold]
	owners   recent[owner, []fsm.GrantRef] // only of owners that can have several grants
	answered answer
	ended    *hold // the last one; who has converted it goes on with it
}

// An answer is what a new grant is that nobody has just asked for: the end of a wait, or a hold that has another mode now.
type answer struct {
	at   fsm.Index
	by   owner
	name string // "" after a wait
}

func newHolds() holds {
	return holds{grants: newRecent[fsm.GrantRef, *hold](holdsMax), owners: newRecent[owner, []fsm.GrantRef](holdsMax)}
}

// add notes a change. If somebody has asked for a lock with it, it returns what he had then.
func (h *holds) add(c *fsm.Change) (before []held) {
	by, ref := owner{c.Session, c.Owner}, fsm.GrantRef{Session: c.Session, Grant: c.Grant}
	switch c.Kind {
	case fsm.ChangeQueued:
		return h.before(c, by, ref)
	case fsm.ChangeLeft:
		if c.Reason == fsm.StatusOK {
			h.answered, h.ended = answer{c.Index, by, ""}, nil
		}
	case fsm.ChangeEnded:
		h.answered = answer{c.Index, by, c.Name}
		h.end(c, by, ref)
	case fsm.ChangeGranted:
		switch h.answered {
		case answer{c.Index, by, ""}:
		case answer{c.Index, by, c.Name}:
			if h.ended != nil {
				c.Within = h.ended.within
			}
		default:
			before = h.before(c, by, ref)
		}
		h.begin(c, by, ref)
	}
	return before
}

// severalOf tells whether an owner can have several grants. Those that a client generates have one.
func severalOf(by owner) bool {
	return backend.GivenOwner(by.id) == by.id && by != owner{}
}

func (h *holds) begin(c *fsm.Change, by owner, ref fsm.GrantRef) {
	grant, known := h.grants.get(ref)
	if !known {
		grant = &hold{within: c.Within}
		h.grants.put(ref, grant)
		if severalOf(by) {
			all, _ := h.owners.get(by)
			if len(all) == heldMax {
				all = slices.Delete(all, 0, 1)
			}
			h.owners.put(by, append(all, ref))
		}
	}
	grant.names = append(grant.names, held{c.Name, c.Mode})
}

func (h *holds) end(c *fsm.Change, by owner, ref fsm.GrantRef) {
	grant, known := h.grants.get(ref)
	if h.ended = grant; !known {
		return
	}
	grant.names = slices.DeleteFunc(grant.names, func(n held) bool { return n.name == c.Name })
	if len(grant.names) > 0 {
		return
	}
	h.grants.remove(ref)
	if !severalOf(by) {
		return
	}
	all, _ := h.owners.get(by)
	if all = slices.DeleteFunc(all, func(other fsm.GrantRef) bool { return other == ref }); len(all) > 0 {
		h.owners.put(by, all)
	} else {
		h.owners.remove(by)
	}
}

// before is what somebody has who asks for a lock with one grant: by other grants of the same owner, and by those within which he asks. It is nil if he has
// that lock already.
func (h *holds) before(c *fsm.Change, by owner, ref fsm.GrantRef) (all []held) {
	add := func(other fsm.GrantRef) *hold {
		grant, known := h.grants.get(other)
		if !known || other == ref {
			return nil
		}
		all = append(all, grant.names...)
		return grant
	}
	if severalOf(by) {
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
