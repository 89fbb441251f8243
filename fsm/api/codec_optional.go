package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// A command is encoded as:
//
//	op | sender | fields uvarint | operands | the optional fields, lowest bit first
//
// An optional field is present if and only if it is not zero, so a command has only one encoding.
// To add one, append a bit to fields, and add a line to Op.optional, Command.optional,
// Command.codeRare (before the job) and Command.hashOptional.

// fields is a set of optional fields. The seven most common ones fit in the first byte.
type fields uint64

const (
	withSalt fields = 1 << iota
	withDetect
	withNotify
	withWithin
	withVoid
	withOwn
	withMinHold
	withMaxWaiters
	withNeed
	withConverts
	withHoldKey
	withManual
	withFloor
	withObserved
	withOrphaned
	withJob // is encoded last, so that Sum can find its clock
	withForce
	withResume
	withFrees
	withStage
	withBehalf // only in OpDetach, whose operands have no place for it
	withParks

	// flagFields have no bytes of their own.
	flagFields = withDetect | withNotify | withVoid | withOwn | withOrphaned | withForce | withResume | withFrees |
		withParks
)

// clockSize is the size of Command.Clock, which follows a job.
const clockSize = 8

// optional returns the optional fields that the op can have.
func (o Op) optional() fields {
	switch o {
	case OpAcquire:
		return withSalt | withDetect | withNotify | withWithin | withMinHold | withMaxWaiters |
			withNeed | withConverts | withHoldKey | withManual | withJob | withResume | withStage
	case OpRelease:
		return withVoid | withOwn | withJob | withFrees | withParks
	case OpDetach:
		return withHoldKey | withStage | withBehalf
	case OpFinish:
		return withHoldKey | withStage
	case OpClose:
		return withOrphaned | withJob
	case OpJob:
		return withMinHold | withJob
	case OpStore:
		return withWithin
	case OpAttach:
		return withObserved
	case OpTakeover, OpSupersede:
		return withFloor
	case OpRecover:
		return withFloor | withForce
	default:
		return 0
	}
}

func (f fields) when(present bool) fields {
	if present {
		return f
	}
	return 0
}

// optional returns the optional fields that are set, even if the op cannot have them.
func (c *Command) optional() fields {
	return withSalt.when(c.Salt != 0) |
		withDetect.when(c.Detect) |
		withNotify.when(c.Notify) |
		withWithin.when(len(c.Within) > 0) |
		withVoid.when(c.Void) |
		withOwn.when(c.Own) |
		withMinHold.when(c.MinHold != 0) |
		withMaxWaiters.when(c.MaxWaiters != 0) |
		withNeed.when(c.Need != 0) |
		withConverts.when(c.Converts != 0) |
		withHoldKey.when(c.HoldKey != "") |
		withManual.when(c.Manual != nil) |
		withFloor.when(c.Floor != 0) |
		withObserved.when(c.Observed != 0) |
		withOrphaned.when(c.Orphaned) |
		withJob.when(c.Job != nil) |
		withForce.when(c.Force) |
		withResume.when(c.Resume) |
		withFrees.when(c.Frees) |
		withParks.when(c.Parks) |
		withStage.when(c.Stage != 0) |
		withBehalf.when(c.Op == OpDetach && c.Behalf != BehalfSelf)
}

// codeFields codes which optional fields follow the operands.
func (c *Command) codeFields(x *codec.Coder[string]) (has fields) {
	if !x.Reads {
		has = c.optional() & c.Op.optional()
	}
	codec.Number(x, &has)
	return has
}

// codeOptional codes the fields in has.
func (c *Command) codeOptional(x *codec.Coder[string], has fields) {
	if x.Reads {
		c.Detect, c.Notify = has&withDetect != 0, has&withNotify != 0
		c.Void, c.Own = has&withVoid != 0, has&withOwn != 0
		c.Orphaned, c.Force = has&withOrphaned != 0, has&withForce != 0
		c.Resume, c.Frees = has&withResume != 0, has&withFrees != 0
		c.Parks = has&withParks != 0
	}
	if has&withSalt != 0 {
		codec.Number(x, &c.Salt)
		x.Check(c.Salt != 0)
	}
	if has&^(flagFields|withSalt) != 0 {
		c.codeRare(x, has)
		x.Check(has&^c.optional() == 0)
	}
	x.Check(has&^c.Op.optional() == 0)
}

// codeRare codes the optional fields that a plain acquire or release lacks.
func (c *Command) codeRare(x *codec.Coder[string], has fields) {
	if has&withWithin != 0 {
		c.codeWithin(x)
	}
	if has&withMinHold != 0 {
		codec.Number(x, &c.MinHold)
	}
	if has&withMaxWaiters != 0 {
		codec.Number(x, &c.MaxWaiters)
	}
	if has&withNeed != 0 {
		codec.Number(x, &c.Need)
	}
	if has&withConverts != 0 {
		codec.Number(x, &c.Converts)
	}
	if has&withHoldKey != 0 {
		x.Text(&c.HoldKey, HoldKeySizeMax)
	}
	if has&withManual != 0 {
		if x.Reads {
			c.Manual = new(ManualHold)
		}
		CodeManualHold(x, c.Manual)
	}
	if has&withFloor != 0 {
		codec.Number(x, &c.Floor)
	}
	if has&withObserved != 0 {
		codec.Number(x, &c.Observed)
	}
	if has&withStage != 0 {
		codec.Number(x, &c.Stage)
	}
	if has&withBehalf != 0 {
		c.codeBeneficiary(x)
	}
	if has&withJob != 0 {
		if x.Reads {
			c.Job = new(JobReport)
		}
		c.Job.code(x)
		codec.Fixed(x, &c.Clock)
	}
}
