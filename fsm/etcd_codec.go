package fsm

import (
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Keyspace requests and responses are encoded separately from the commands and results that carry
// them, so that a command is encoded only once and results can be compared with ==.

// AppendKeyspaceRequest appends the encoding of a request, for Command.Body, to dst.
func AppendKeyspaceRequest(dst []byte, r *keyspace.Request) []byte {
	x := codec.Coder[string]{Out: dst}
	codeRequest(&x, r)
	return x.Out
}

// DecodeKeyspaceRequest decodes a complete request. ok is false if it is malformed or exceeds a
// limit.
func DecodeKeyspaceRequest(body string) (r *keyspace.Request, ok bool) {
	r = new(keyspace.Request)
	return r, decodeRequest(body, r)
}

// decodeRequest decodes into r, reusing its slices.
func decodeRequest(body string, r *keyspace.Request) (ok bool) {
	x := codec.Coder[string]{In: body, Reads: true}
	codeRequest(&x, r)
	return !x.Bad && len(x.In) == 0
}

func codeRequest(x *codec.Coder[string], r *keyspace.Request) {
	codec.Number(x, &r.Kind)
	codec.Number(x, &r.By)
	switch r.Kind {
	case keyspace.Transact:
		for i := range codec.Length(x, &r.Txn.If, keyspace.OpsMax) {
			codeCompare(x, &r.Txn.If[i])
		}
		for i := range codec.Length(x, &r.Txn.Then, keyspace.OpsMax) {
			codeOp(x, &r.Txn.Then[i])
		}
		for i := range codec.Length(x, &r.Txn.Else, keyspace.OpsMax) {
			codeOp(x, &r.Txn.Else[i])
		}
	case keyspace.Grant:
		codec.Signed(x, &r.Lease)
		codec.Signed(x, &r.TTL)
	case keyspace.Revoke, keyspace.TimeToLive:
		codec.Signed(x, &r.Lease)
	case keyspace.Renew:
		for i := range codec.Length(x, &r.Renewals, keyspace.RenewalsMax) {
			codec.Fixed(x, &r.Renewals[i].Lease) // the fixed size bounds the renewals per entry: see renewLeases
			codec.Fixed(x, &r.Renewals[i].By)
		}
	default:
		x.Check(false)
	}
}

func codeInterval(x *codec.Coder[string], i *keyspace.Interval) {
	x.Text(&i.Key, keyspace.KeySizeMax)
	x.Text(&i.End, keyspace.KeySizeMax)
}

func codeCompare(x *codec.Coder[string], c *keyspace.Compare) {
	codeInterval(x, &c.Interval)
	codec.Number(x, &c.Field)
	codec.Number(x, &c.Relation)
	if c.Field == keyspace.FieldValue {
		x.Text(&c.Value, keyspace.ValueSizeMax)
	} else {
		codec.Signed(x, &c.Number)
	}
	x.Check(c.Valid())
}

func codeOp(x *codec.Coder[string], o *keyspace.Op) {
	codec.Number(x, &o.Kind)
	codeInterval(x, &o.Interval)
	if o.Kind == keyspace.Get {
		g := &o.Range
		codec.Signed(x, &g.Limit)
		codec.Signed(x, &g.Revision)
		codec.Number(x, &g.Sort)
		codec.Number(x, &g.Order)
		x.Flag(&g.KeysOnly)
		x.Flag(&g.CountOnly)
		codec.Signed(x, &g.ModifiedMin)
		codec.Signed(x, &g.ModifiedMax)
		codec.Signed(x, &g.CreatedMin)
		codec.Signed(x, &g.CreatedMax)
	} else {
		x.Flag(&o.WithPrevious)
		codec.Number(x, &o.Barred)
		codec.Number(x, &o.Own)
	}
	if o.Kind == keyspace.Put {
		x.Text(&o.Value, keyspace.ValueSizeMax)
		codec.Signed(x, &o.Lease)
		x.Flag(&o.KeepValue)
		x.Flag(&o.KeepLease)
	}
	x.Check(o.Valid())
}

func codePair[T string | []byte](x *codec.Coder[T], p *keyspace.Pair) {
	x.Text(&p.Key, keyspace.KeySizeMax)
	x.Text(&p.Value, keyspace.ValueSizeMax)
	codec.Signed(x, &p.Created)
	codec.Signed(x, &p.Modified)
	codec.Signed(x, &p.Version)
	codec.Signed(x, &p.Lease)
	codec.Number(x, &p.Use)
}

// DecodeKeyspaceResponse decodes Result.KeyspaceResponse. The error is ErrCorrupt.
func DecodeKeyspaceResponse(body string) (*keyspace.Response, error) {
	x, a := codec.Coder[string]{In: body, Reads: true}, new(keyspace.Response)
	codeResponse(&x, a)
	if x.Bad || len(x.In) > 0 {
		return nil, api.ErrCorrupt
	}
	return a, nil
}

func codeResponse(x *codec.Coder[string], a *keyspace.Response) {
	codec.Number(x, &a.Code)
	x.Check(a.Code.Valid())
	x.Text(&a.Name, math.MaxInt32)
	codec.Signed(x, &a.Revision)
	x.Flag(&a.Succeeded)
	for i := range codec.Length(x, &a.Results, keyspace.OpsMax) {
		o := &a.Results[i]
		codec.Number(x, &o.Kind)
		x.Flag(&o.More)
		codec.Signed(x, &o.Revision)
		codec.Signed(x, &o.Count)
		for k := range codec.Length(x, &o.Pairs, math.MaxInt32) {
			codePair(x, &o.Pairs[k])
		}
	}
	for i := range codec.Length(x, &a.Leases, keyspace.RenewalsMax) {
		l := &a.Leases[i]
		codec.Signed(x, &l.ID)
		codec.Signed(x, &l.TTL)
		codec.Signed(x, &l.Left)
	}
}
