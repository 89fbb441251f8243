package api

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// The owner of a detached lock is "detached HASH by LABEL", a tab and the owner.
const (
	detachedMark  = "detached "
	detachedBy    = " by "
	detachedOwner = "\t"
)

// Detached describes the hold that an OpDetach has left.
type Detached struct {
	KeyHash string // HashHoldKey of its ticket's key
	Label   string // of the session that detached it
	Owner   string // of the grant that it has replaced
}

// DetachedValue returns the owner of a detached lock, which below LevelParks is a value hold.
func DetachedValue(keyHash, label, owner string) string {
	return detachedMark + keyHash + detachedBy + strings.ReplaceAll(label, detachedOwner, " ") + detachedOwner + owner
}

// ParseDetached is the inverse of DetachedValue. It returns the zero value for any other text.
func ParseDetached(value string) Detached {
	rest, ok := strings.CutPrefix(value, detachedMark)
	if !ok || len(rest) < codec.KeyHashSize {
		return Detached{}
	}
	by, ok := strings.CutPrefix(rest[codec.KeyHashSize:], detachedBy)
	if !ok {
		return Detached{}
	}
	label, owner, _ := strings.Cut(by, detachedOwner)
	return Detached{KeyHash: rest[:codec.KeyHashSize], Label: label, Owner: owner}
}

// A Stage numbers the tickets that share one key. A worker that hands its lock on gives a ticket of
// the next stage. Only one exclusive lock can have stage 0, which is all that LevelTickets knows.
type Stage uint32

// usesTickets reports whether a command detaches a grant, or resumes or frees a detached one.
func (c *Command) usesTickets() bool { return c.presentsTicket() || c.Frees || c.Parks || c.Stage != 0 }

// presentsTicket reports whether the command's Specs, HoldKey and Stage are a ticket.
func (c *Command) presentsTicket() bool { return c.Op == OpDetach || c.Op == OpFinish || c.Resume }

func (c *Command) validateTicket() flaw {
	switch {
	case c.Job != nil, c.Manual != nil, c.Stage != 0 && !c.presentsTicket(),
		c.Resume && c.Op != OpAcquire, (c.Frees || c.Parks) && (c.Op != OpRelease || c.Void),
		c.Frees && c.Behalf != BehalfSelf, c.Parks && c.Behalf == BehalfSelf:
		return flaw{Status: StatusInvalid}
	case c.Frees, c.Parks:
		return flaw{}
	case c.HoldKey == "":
		return flaw{Status: StatusInvalid}
	case len(c.Specs) == 0, len(c.Specs) > SpecsMax, len(c.Specs) > 1 && c.Stage == 0,
		slices.ContainsFunc(c.Specs, func(spec LockSpec) bool { return !ValidName(spec.Name) }):
		return invalid(LimitName)
	case c.Op == OpDetach && (c.MaxHold <= 0 || c.MaxHold > MaxHoldMax):
		return invalid(LimitMaxHold)
	case c.Resume && (c.Stage == 0 && c.Specs[0].Mode != Exclusive || c.Wait != 0 || c.MinHold != 0 || c.Need != 0):
		return flaw{Status: StatusInvalid}
	}
	return flaw{}
}
