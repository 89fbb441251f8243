package api

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// The value of a detached hold is "detached HASH by LABEL", a tab and the owner.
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

// DetachedValue returns the value of a detached hold.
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

// usesTickets reports whether a command detaches a grant, or resumes or frees a detached hold.
func (c *Command) usesTickets() bool { return c.Op == OpDetach || c.Resume || c.Frees }

func (c *Command) validateTicket() flaw {
	switch {
	case c.Behalf != BehalfSelf, c.Job != nil,
		c.Resume && c.Op != OpAcquire, c.Frees && (c.Op != OpRelease || c.Void):
		return flaw{Status: StatusInvalid}
	case c.Frees:
		return flaw{}
	case c.HoldKey == "":
		return flaw{Status: StatusInvalid}
	case len(c.Specs) != 1 || !ValidName(c.Specs[0].Name):
		return invalid(LimitName)
	case c.Op == OpDetach && (c.MaxHold <= 0 || c.MaxHold > MaxHoldMax):
		return invalid(LimitMaxHold)
	case c.Resume && (c.Specs[0].Mode != Exclusive || c.Wait != 0 || c.MaxHold != 0 || c.MinHold != 0 || c.Need != 0):
		return flaw{Status: StatusInvalid}
	}
	return flaw{}
}
