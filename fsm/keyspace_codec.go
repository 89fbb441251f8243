package fsm

import (
	"math"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Keyspace requests and responses are encoded separately from the commands and results that carry
// them, so that a command is encoded only once and results can be compared with ==.

// AppendKeyspaceRequest appends the encoding of a request, for Command.Body, to dst.
func AppendKeyspaceRequest(dst []byte, r *keyspace.Request) []byte {
	x := coder[string]{out: dst}
	codeRequest(&x, r)
	return x.out
}

// DecodeKeyspaceRequest decodes a complete request. ok is false if it is malformed or exceeds a
// limit.
func DecodeKeyspaceRequest(body string) (r *keyspace.Request, ok bool) {
	r = new(keyspace.Request)
	return r, decodeRequest(body, r)
}

// decodeRequest decodes into r, reusing its slices.
func decodeRequest(body string, r *keyspace.Request) (ok bool) {
	x := coder[string]{in: body, reads: true}
	codeRequest(&x, r)
	return !x.bad && len(x.in) == 0
}

func codeRequest(x *coder[string], r *keyspace.Request) {
	number(x, &r.Kind)
	number(x, &r.By)
	switch r.Kind {
	case keyspace.Transact:
		for i := range length(x, &r.Txn.If, keyspace.OpsMax) {
			codeCompare(x, &r.Txn.If[i])
		}
		for i := range length(x, &r.Txn.Then, keyspace.OpsMax) {
			codeOp(x, &r.Txn.Then[i])
		}
		for i := range length(x, &r.Txn.Else, keyspace.OpsMax) {
			codeOp(x, &r.Txn.Else[i])
		}
	case keyspace.Grant:
		signed(x, &r.Lease)
		signed(x, &r.TTL)
	case keyspace.Revoke, keyspace.TimeToLive:
		signed(x, &r.Lease)
	case keyspace.Renew:
		for i := range length(x, &r.Renewals, keyspace.RenewalsMax) {
			fixed(x, &r.Renewals[i].Lease) // the fixed size bounds the renewals per entry: see renewLeases
			fixed(x, &r.Renewals[i].By)
		}
	default:
		x.check(false)
	}
}

func codeInterval(x *coder[string], i *keyspace.Interval) {
	x.text(&i.Key, keyspace.KeySizeMax)
	x.text(&i.End, keyspace.KeySizeMax)
}

func codeCompare(x *coder[string], c *keyspace.Compare) {
	codeInterval(x, &c.Interval)
	number(x, &c.Field)
	number(x, &c.Relation)
	if c.Field == keyspace.FieldValue {
		x.text(&c.Value, keyspace.ValueSizeMax)
	} else {
		signed(x, &c.Number)
	}
	x.check(c.Valid())
}

func codeOp(x *coder[string], o *keyspace.Op) {
	number(x, &o.Kind)
	codeInterval(x, &o.Interval)
	if o.Kind == keyspace.Get {
		g := &o.Range
		signed(x, &g.Limit)
		signed(x, &g.Revision)
		number(x, &g.Sort)
		number(x, &g.Order)
		x.flag(&g.KeysOnly)
		x.flag(&g.CountOnly)
		signed(x, &g.ModifiedMin)
		signed(x, &g.ModifiedMax)
		signed(x, &g.CreatedMin)
		signed(x, &g.CreatedMax)
	} else {
		x.flag(&o.WithPrevious)
		number(x, &o.Barred)
		number(x, &o.Own)
	}
	if o.Kind == keyspace.Put {
		x.text(&o.Value, keyspace.ValueSizeMax)
		signed(x, &o.Lease)
		x.flag(&o.KeepValue)
		x.flag(&o.KeepLease)
	}
	x.check(o.Valid())
}

func codePair[T string | []byte](x *coder[T], p *keyspace.Pair) {
	x.text(&p.Key, keyspace.KeySizeMax)
	x.text(&p.Value, keyspace.ValueSizeMax)
	signed(x, &p.Created)
	signed(x, &p.Modified)
	signed(x, &p.Version)
	signed(x, &p.Lease)
	number(x, &p.Use)
}

// DecodeKeyspaceResponse decodes Result.Body. The error is ErrCorrupt.
func DecodeKeyspaceResponse(body string) (*keyspace.Response, error) {
	x, a := coder[string]{in: body, reads: true}, new(keyspace.Response)
	codeResponse(&x, a)
	if x.bad || len(x.in) > 0 {
		return nil, ErrCorrupt
	}
	return a, nil
}

func codeResponse(x *coder[string], a *keyspace.Response) {
	number(x, &a.Code)
	x.check(a.Code.Valid())
	x.text(&a.Name, math.MaxInt32)
	signed(x, &a.Revision)
	x.flag(&a.Succeeded)
	for i := range length(x, &a.Results, keyspace.OpsMax) {
		o := &a.Results[i]
		number(x, &o.Kind)
		x.flag(&o.More)
		signed(x, &o.Revision)
		signed(x, &o.Count)
		for k := range length(x, &o.Pairs, math.MaxInt32) {
			codePair(x, &o.Pairs[k])
		}
	}
	for i := range length(x, &a.Leases, keyspace.RenewalsMax) {
		l := &a.Leases[i]
		signed(x, &l.ID)
		signed(x, &l.TTL)
		signed(x, &l.Left)
	}
}
