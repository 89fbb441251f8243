package fsm

import (
	"encoding/binary"
	"math"
)

// AppendOutcome appends o's encoding to dst and returns the extended slice.
func AppendOutcome(dst []byte, o *Outcome) []byte {
	x := coder[[]byte]{out: dst}
	o.code(&x)
	return x.out
}

// DecodeOutcome decodes one outcome from the front of src into o and returns its size. On
// an error, which is ErrCorrupt, do not use o.
func DecodeOutcome(src []byte, o *Outcome) (n int, err error) {
	x := coder[[]byte]{in: src, reads: true}
	*o = Outcome{}
	o.code(&x)
	if x.bad {
		return 0, ErrCorrupt
	}
	return len(src) - len(x.in), nil
}

func (o *Outcome) code(x *coder[[]byte]) {
	number(x, &o.Kind)
	number(x, &o.Key.Class)
	x.check(o.Kind > 0 && o.Kind <= OutcomeRecall && o.Key.Class > 0 && o.Key.Class <= ClassNonce)
	number(x, &o.Key.Incarnation)
	number(x, &o.Key.Session)
	number(x, &o.Key.Seq)
	signed(x, &o.Pos)
	number(x, &o.Event)
	o.Result.code(x)
}

// Bits that say which groups of a result's fields are present. Absent fields are zero.
const (
	hasGrant   = 1 << iota // grant, token, until, count
	hasSession             // session, value, position
	hasRare                // all others
)

func (r *Result) has() (has uint64) {
	if r.Grant != 0 || r.Token != 0 || r.Until != 0 || r.Count != 0 {
		has |= hasGrant
	}
	if r.Session != 0 || r.Value != 0 || r.Position != 0 {
		has |= hasSession
	}
	if r.Limit != 0 || r.Term != 0 || r.Incarnation != 0 || r.Since != 0 || r.Rest != "" || r.Body != "" {
		has |= hasRare
	}
	return has
}

// code accepts only the canonical form: a known status, known groups, and no all-zero group.
func (r *Result) code(x *coder[[]byte]) {
	has := r.has()
	number(x, &r.Status)
	number(x, &has)
	number(x, &r.At)
	number(x, &r.Index)
	number(x, &r.Order)
	if has&hasGrant != 0 {
		number(x, &r.Grant)
		number(x, &r.Token)
		number(x, &r.Until)
		number(x, &r.Count)
	}
	if has&hasSession != 0 {
		number(x, &r.Session)
		number(x, &r.Value)
		number(x, &r.Position)
	}
	if has&hasRare != 0 {
		number(x, &r.Limit)
		number(x, &r.Term)
		number(x, &r.Incarnation)
		number(x, &r.Since)
		x.text((*string)(&r.Rest), (WritesMax-1)*binary.MaxVarintLen64) // an OpWrite has the most tokens
		x.text(&r.Body, math.MaxInt32)
	}
	x.check(r.Status > 0 && r.Status < statusEnd && r.has() == has && r.Rest.valid())
}
