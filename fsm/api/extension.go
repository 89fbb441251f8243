package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// The encoding of LevelFirst is frozen, and has no room for more fields. A command that uses later
// fields therefore has opExtended set in its op byte, and an extension after its operands:
//
//	extensions uvarint | the fields that they name, lowest bit first | clock i64
//
// Other commands keep their bytes. To an earlier build, an extended command is an unknown op, which
// it rejects with StatusLevel.
const (
	opExtended Op  = 0x40
	clockSize  int = 8
)

// extensions has a bit for each later field that a command uses. To add a field, add a bit here,
// and a case to Command.extensions and to Command.codeExtension.
type extensions uint32

const (
	extendedByJob extensions = 1 << iota
	extendedByHoldKey
	extendedByNotify
	extendedByCache
	extendedByManual
	extendedByFloor
	extendedByObserved
	extendedByRunProof
	extendedByRunTerms
	extendedByTick
)

func (c *Command) extensions() (has extensions) {
	if c.Job != nil {
		has |= extendedByJob
		if c.Job.Proof != 0 {
			has |= extendedByRunProof
		}
		if c.Job.hasTerms() {
			has |= extendedByRunTerms
		}
		if c.Job.Tick != nil {
			has |= extendedByTick
		}
	}
	if c.HoldKey != "" {
		has |= extendedByHoldKey
	}
	if c.Notify {
		has |= extendedByNotify
	}
	if c.Cache != 0 {
		has |= extendedByCache
	}
	if c.Manual != nil {
		has |= extendedByManual
	}
	if c.Floor != 0 {
		has |= extendedByFloor
	}
	if c.Observed != 0 {
		has |= extendedByObserved
	}
	return has
}

// codeOp codes the op byte, and reports whether the command has an extension.
func (c *Command) codeOp(x *codec.Coder[string]) (extended bool) {
	op := c.Op
	if c.extensions() != 0 {
		op |= opExtended
	}
	codec.Number(x, &op)
	if x.Reads {
		c.Op = op &^ opExtended
	}
	return op&opExtended != 0
}

func (c *Command) codeExtension(x *codec.Coder[string]) {
	has := c.extensions()
	codec.Number(x, &has)
	if has&extendedByJob != 0 {
		if x.Reads {
			c.Job = new(JobReport)
		}
		c.Job.code(x)
	}
	if has&extendedByHoldKey != 0 {
		x.Text(&c.HoldKey, HoldKeySizeMax)
	}
	if x.Reads {
		c.Notify = has&extendedByNotify != 0
	}
	if has&extendedByCache != 0 {
		codec.Number(x, &c.Cache)
	}
	if has&extendedByManual != 0 {
		if x.Reads {
			c.Manual = new(ManualHold)
		}
		CodeManualHold(x, c.Manual)
	}
	if has&extendedByFloor != 0 {
		codec.Number(x, &c.Floor)
	}
	if has&extendedByObserved != 0 {
		codec.Number(x, &c.Observed)
	}
	if has&extendedByRunProof != 0 && c.Job != nil {
		codec.Fixed(x, &c.Job.Proof)
	}
	if has&extendedByRunTerms != 0 && c.Job != nil {
		c.Job.codeTerms(x)
	}
	if has&extendedByTick != 0 && c.Job != nil {
		if x.Reads {
			c.Job.Tick = new(Tick)
		}
		c.Job.Tick.code(x)
	}
	codec.Fixed(x, &c.Clock)
	x.Check(has != 0 && has == c.extensions()) // every command has only one encoding
}
