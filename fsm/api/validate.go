package api

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// ValidName reports whether name is a valid lock name: 1 to NameSizeMax bytes of UTF-8 without NUL.
func ValidName(name string) bool {
	return name != "" && ValidText(name, NameSizeMax)
}

// ValidText reports whether text has at most sizeMax bytes of UTF-8 without NUL.
func ValidText(text string, sizeMax int) bool {
	if len(text) > sizeMax {
		return false
	}
	for i := range len(text) { // fast path: short ASCII needs only one pass
		if text[i] == 0 || text[i] >= utf8.RuneSelf {
			return utf8.ValidString(text[i:]) && strings.IndexByte(text[i:], 0) < 0
		}
	}
	return true
}

// Validate checks a command against a feature level, independently of any state. The Result is zero
// if the command is valid. Backends call it before they log a command, and Apply calls it again.
// Only Apply decodes the Body of an OpKeyspace or OpRecover.
func (c *Command) Validate(level Level) Result { return c.validate(level).result() }

// A flaw is the part of a Result that says why a command is invalid. Unlike a Result, it fits
// in registers, and every command passes through half a dozen checks on every node.
type flaw struct {
	Status   Status
	Limit    LimitID
	Needs    Level  // with StatusLevel
	Position uint32 // of the blamed spec or write, from 1
}

func (f flaw) result() Result {
	return Result{Status: f.Status, Limit: f.Limit, position: f.Position, value: uint64(f.Needs)}
}

func (c *Command) validate(level Level) flaw {
	if c.Op == 0 || c.Op >= opEnd {
		return flaw{Status: StatusLevel}
	}
	if level < LevelLatest && c.Needs() > level {
		return flaw{Status: StatusLevel, Needs: c.Needs()}
	}
	if c.Op.BySession() && c.Session == ReservedSession {
		return flaw{Status: StatusInvalid}
	}
	if c.Key().Class == ClassSeq && (!c.Seq.Valid() || c.Mark > c.Seq) {
		return flaw{Status: StatusInvalid}
	}
	if len(c.Identity) > IdentitySizeMax {
		return flaw{Status: StatusInvalid}
	}
	if r := c.validateBehalf(); r.Status != 0 {
		return r
	}
	if c.HoldKey != "" && !c.mayHaveHoldKey() || c.Orphaned && c.Op != OpClose || c.Force && c.Op != OpRecover {
		return flaw{Status: StatusInvalid}
	}
	if c.Floor != 0 && !c.mayHaveFloor() || c.Observed != 0 && (c.Op != OpAttach || c.Observed < 0) {
		return flaw{Status: StatusInvalid}
	}
	if c.Job != nil || c.Op == OpJob {
		if r := c.validateJob(); r.Status != 0 {
			return r
		}
	}
	if c.Notify && !c.mayNotify() {
		return flaw{Status: StatusInvalid}
	}
	if c.Manual != nil {
		if r := c.validateManualHold(); r.Status != 0 {
			return r
		}
	}
	if c.usesTickets() {
		if r := c.validateTicket(); r.Status != 0 {
			return r
		}
	}
	return c.validateOperands()
}

func (c *Command) validateOperands() flaw {
	switch c.Op {
	case OpOpen:
		return c.validateOpen()
	case OpAcquire:
		return c.validateAcquire()
	case OpExtend:
		if c.MaxHold <= 0 || c.MaxHold > MaxHoldMax {
			return invalid(LimitMaxHold)
		}
	case OpForce:
		switch {
		case len(c.Specs) == 0 && (c.For == ReservedSession || c.For == c.Session || c.Token != 0 || c.LastToken != 0),
			len(c.Specs) > 0 && c.Target != 0:
			return flaw{Status: StatusInvalid}
		case len(c.Specs) > 1 || len(c.Specs) == 1 && !ValidName(c.Specs[0].Name):
			return invalid(LimitName)
		}
	case OpRecall:
		if len(c.Specs) != 1 || !ValidName(c.Specs[0].Name) {
			return invalid(LimitName)
		}
	case OpRecover:
		return c.validateRecover()
	case OpSupersede:
		if !c.PastOrZero().valid() {
			return flaw{Status: StatusInvalid}
		}
	case OpKeyspace:
		if len(c.Body) > KeyspaceSizeMax { // runKeyspace rejects a malformed body
			return invalid(LimitKeyspace)
		}
	case OpWrite:
		return c.validateWrites()
	case OpStore:
		return c.validateStore()
	case OpLevel:
		if c.Level < LevelFirst || c.Level > LevelLatest {
			return flaw{Status: StatusLevel}
		}
	case OpDisconnect:
		if c.For == ReservedSession || c.Proof == 0 {
			return flaw{Status: StatusInvalid}
		}
	case OpReclaim:
		if c.For == ReservedSession || !c.Target.Valid() {
			return flaw{Status: StatusInvalid}
		}
	case OpAbandon:
		if c.Target == 0 || c.Target >= c.Seq {
			return flaw{Status: StatusInvalid}
		}
	default: // no operands, or Validate has checked them
	}
	return flaw{}
}

func invalid(l LimitID) flaw { return flaw{Status: StatusInvalid, Limit: l} }

func (c *Command) validateOpen() flaw {
	switch {
	case c.TTL < TTLMin || c.TTL > TTLMax:
		return invalid(LimitTTL)
	case !ValidText(c.Label, LabelSizeMax):
		return invalid(LimitLabel)
	}
	return flaw{}
}

func (c *Command) validateAcquire() flaw {
	switch {
	case len(c.Specs) == 0 || len(c.Specs) > SpecsMax || int64(c.Need) > int64(len(c.Specs)):
		return invalid(LimitSpecs)
	case !ValidText(c.Owner, OwnerSizeMax):
		return invalid(LimitOwner)
	case c.Wait < Forever || c.Wait > WaitMax:
		return invalid(LimitWait)
	case c.MaxHold < 0 || c.MaxHold > MaxHoldMax:
		return invalid(LimitMaxHold)
	case len(c.Within) > WithinMax:
		return invalid(LimitWithin)
	case c.MinHold < 0 || c.MinHold > MaxHoldMax || c.MaxHold > 0 && c.MinHold > c.MaxHold:
		return invalid(LimitMinHold)
	case c.Converts != 0 && (c.MaxHold != 0 || c.MinHold != 0 || c.Need != 0 ||
		slices.ContainsFunc(c.Specs, func(w LockSpec) bool { return w.Kind != KindLock || w.Mode != c.Specs[0].Mode })):
		return flaw{Status: StatusInvalid} // a conversion changes only the mode, in one direction
	}
	return c.validateSpecs()
}

func (c *Command) validateSpecs() flaw {
	for i := range c.Specs {
		if r := c.Specs[i].validate(); r.Status != 0 {
			r.Position = uint32(i + 1)
			return r
		}
		for k := range i {
			if c.Specs[k].Name == c.Specs[i].Name {
				return flaw{Status: StatusInvalid, Limit: LimitSpecs, Position: uint32(i + 1)}
			}
		}
	}
	return flaw{}
}

// validateBehalf checks the fields that say whom a command is for.
func (c *Command) validateBehalf() flaw {
	acquire, named := c.Op == OpAcquire, c.Op == OpRelease || c.Op == OpExtend
	switch {
	case (c.Op == OpForce || c.Op == OpDisconnect || c.Op == OpReclaim) && c.Behalf == BehalfSelf:
		return flaw{} // For names the affected session
	case c.Behalf == BehalfSelf:
		if c.For != 0 || acquire && c.Nonce != (Nonce{}) {
			return flaw{Status: StatusInvalid}
		}
		return flaw{}
	case c.Behalf >= behalfEnd || !acquire && !named && c.Op != OpDetach,
		(c.Behalf == BehalfAnother) != (c.For != ReservedSession), c.For == c.Session:
		return flaw{Status: StatusInvalid}
	case named && (len(c.Specs) != 1 || !ValidName(c.Specs[0].Name)):
		return invalid(LimitName)
	case acquire && c.Behalf == BehalfNobody && c.MaxHold == 0 && c.Converts == 0 && c.Manual == nil:
		return invalid(LimitMaxHold)
	}
	return flaw{}
}

func (c *Command) validateRecover() flaw {
	switch {
	case c.Nonce.Hi == 0, !c.PastOrZero().valid(),
		c.AwaitsBackup() && (c.Nonce.Lo > 0 || c.Body != "" || c.MaxHold != Forever):
		return flaw{Status: StatusInvalid}
	case c.MaxHold < Forever || c.MaxHold > MaxHoldMax:
		return invalid(LimitMaxHold)
	case len(c.Body) > KeyspaceSizeMax:
		return invalid(LimitKeyspace)
	}
	return flaw{}
}

func (c *Command) mayHaveFloor() bool {
	return (c.Op == OpTakeover || c.Op == OpRecover || c.Op == OpSupersede) && c.Floor <= FloorLimit
}

// mayNotify reports whether the command creates a grant whose session can receive its recall. A
// conversion inherits that from the grant that it replaces.
func (c *Command) mayNotify() bool {
	return c.Op == OpAcquire && c.Behalf != BehalfNobody && c.Converts == 0
}
