package api

import (
	"math"
	"math/bits"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// AppendOutcome appends o's encoding to dst and returns the extended slice.
func AppendOutcome(dst []byte, o *Outcome) []byte {
	x := codec.Coder[[]byte]{Out: dst}
	o.code(&x)
	return x.Out
}

// DecodeOutcome decodes one outcome from the front of src into o and returns its size. On
// an error, which is ErrCorrupt, do not use o.
func DecodeOutcome(src []byte, o *Outcome) (n int, err error) {
	x := codec.Coder[[]byte]{In: src, Reads: true}
	*o = Outcome{}
	o.code(&x)
	if x.Bad {
		return 0, ErrCorrupt
	}
	return len(src) - len(x.In), nil
}

// DecodeClientOutcome is DecodeOutcome for a client, whose node can be newer. It accepts any kind,
// class and status, and skips the groups of fields that this build does not know.
func DecodeClientOutcome(src []byte, o *Outcome) (n int, err error) {
	x := codec.Coder[[]byte]{In: src, Reads: true}
	*o = Outcome{}
	o.codeHead(&x)
	has := o.codeResult(&x)
	for range bits.OnesCount64(has &^ hasKnown) {
		var group string
		x.Text(&group, math.MaxInt32)
	}
	if x.Bad || o.Kind == 0 || o.Result.Status == 0 {
		return 0, ErrCorrupt
	}
	return len(src) - len(x.In), nil
}

func (o *Outcome) code(x *codec.Coder[[]byte]) {
	o.codeHead(x)
	x.Check(o.Kind > 0 && o.Kind <= OutcomeRecall && o.Key.Class > 0 && o.Key.Class <= ClassNonce)
	has := o.codeResult(x)
	x.Check(o.Result.Status.Known() && o.Result.has() == has)
}

// codeResult also codes the result's blocker, which a snapshot cannot have.
func (o *Outcome) codeResult(x *codec.Coder[[]byte]) (has uint64) {
	has = o.Result.code(x)
	if has&hasBlocker != 0 {
		x.Text(&o.Result.blocker, math.MaxInt32)
	}
	return has
}

// codeHead codes the fields before the result.
func (o *Outcome) codeHead(x *codec.Coder[[]byte]) {
	codec.Number(x, &o.Kind)
	codec.Number(x, &o.Key.Class)
	codec.Number(x, &o.Key.Session)
	codec.Number(x, &o.Key.Seq)
	codec.Signed(x, &o.Pos)
	codec.Number(x, &o.Event)
}

// Bits that say which groups of a result's fields are present. Absent fields are zero.
//
// The first three groups are frozen. Encode any new one as a single text, after those with lower
// bits, so that older clients can skip it.
const (
	hasGrant   = 1 << iota // grant, token, until, count
	hasSession             // session, value, position
	hasRare                // all others that are replicated
	hasBlocker

	hasKnown = hasGrant | hasSession | hasRare | hasBlocker
)

func (r *Result) has() (has uint64) {
	if r.Grant != 0 || r.Token != 0 || r.Until != 0 || r.Count != 0 {
		has |= hasGrant
	}
	if r.Session != 0 || r.value != 0 || r.position != 0 {
		has |= hasSession
	}
	if r.Limit != 0 || r.Term != 0 || r.Interrupted || r.Rest != "" || r.body != "" {
		has |= hasRare
	}
	if r.blocker != "" {
		has |= hasBlocker
	}
	return has
}
