package api

import (
	"encoding/binary"
	"math"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// Entries and snapshots contain these values, in the same encoding as commands and outcomes.

// CodeCommand codes a command. It is for package fsm.
func CodeCommand(x *codec.Coder[string], c *Command) {
	codec.Number(x, &c.Op)
	x.Check(c.Op > 0 && c.Op < opEnd)
	c.codeSender(x)
	has := c.codeFields(x)
	c.codeOperands(x)
	if has != 0 {
		c.codeOptional(x, has)
	}
}

// CodeRefs codes a list of references, without their proofs. It is for package fsm.
func CodeRefs[T string | []byte](x *codec.Coder[T], refs *[]GrantRef) {
	for i := range codec.Length(x, refs, WithinMax) {
		codec.Number(x, &(*refs)[i].Session)
		codec.Number(x, &(*refs)[i].Grant)
	}
}

// CodeSpec codes a lock spec. It is for package fsm.
func CodeSpec[T string | []byte](x *codec.Coder[T], w *LockSpec) {
	codec.Number(x, &w.Kind)
	codec.Number(x, &w.Mode)
	codec.Number(x, &w.Permits)
	codec.Number(x, &w.Limit)
	x.Text(&w.Name, NameSizeMax)
}

// CodeNonce codes a nonce. It is for package fsm.
func CodeNonce[T string | []byte](x *codec.Coder[T], n *Nonce) {
	codec.Fixed(x, &n.Hi)
	codec.Fixed(x, &n.Lo)
}

// CodeOrigin codes a run's origin. It is for package fsm.
func CodeOrigin[T string | []byte](x *codec.Coder[T], o *Origin) {
	x.Text(&o.Host, LabelSizeMax)
	x.Text(&o.Who, LabelSizeMax)
	x.Text(&o.Why, RunWhySizeMax)
	x.Flag(&o.Manual)
}

// CodeRunEnd codes a run's end. It is for package fsm.
func CodeRunEnd[T string | []byte](x *codec.Coder[T], e *RunEnd) {
	codec.Number(x, &e.Result)
	codec.Number(x, &e.Code)
	codec.Number(x, &e.Took)
	x.Text(&e.Output, RunOutputSizeMax)
}

// CodeManualHold codes a manual hold. It is for package fsm.
func CodeManualHold[T string | []byte](x *codec.Coder[T], m *ManualHold) {
	x.Text(&m.Value, ValueSizeMax)
	codec.Signed(x, &m.TTL)
	codec.Number(x, &m.Replaces)
	x.Flag(&m.Polls)
}

// CodeResult codes a result. It is for package fsm. It accepts only the canonical form: a known
// status, known groups, and no all-zero group.
func CodeResult(x *codec.Coder[[]byte], r *Result) {
	has := r.code(x)
	x.Check(r.Status.Known() && r.has() == has)
}

// code codes the groups of fields that this build knows, and returns all that the result has.
func (r *Result) code(x *codec.Coder[[]byte]) uint64 {
	has := r.has()
	codec.Number(x, &r.Status)
	codec.Number(x, &has)
	codec.Number(x, &r.At)
	codec.Number(x, &r.Index)
	codec.Number(x, &r.Order)
	if has&hasGrant != 0 {
		codec.Number(x, &r.Grant)
		codec.Number(x, &r.Token)
		codec.Number(x, &r.Until)
		codec.Number(x, &r.Count)
	}
	if has&hasSession != 0 {
		codec.Number(x, &r.Session)
		codec.Number(x, &r.value)
		codec.Number(x, &r.position)
	}
	if has&hasRare != 0 {
		codec.Number(x, &r.Limit)
		codec.Number(x, &r.Term)
		x.Flag(&r.Interrupted)
		x.Text((*string)(&r.Rest), (WritesMax-1)*binary.MaxVarintLen64) // an OpWrite has the most tokens
		x.Text(&r.body, math.MaxInt32)
	}
	x.Check(r.Rest.valid())
	return has
}
