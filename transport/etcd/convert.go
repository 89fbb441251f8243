package etcd

import (
	"bytes"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

func rangeOp(r *pb.RangeRequest) (keyspace.Op, error) {
	op := keyspace.Op{Kind: keyspace.Get, Interval: keyspace.Interval{Key: string(r.Key), End: string(r.RangeEnd)},
		Range: keyspace.Range{
			Limit: r.Limit, Revision: keyspace.Revision(r.Revision), Sort: keyspace.Field(enum(r.SortTarget)),
			Order:    keyspace.Order(enum(r.SortOrder)),
			KeysOnly: r.KeysOnly, CountOnly: r.CountOnly,
			ModifiedMin: keyspace.Revision(r.MinModRevision), ModifiedMax: keyspace.Revision(r.MaxModRevision),
			CreatedMin: keyspace.Revision(r.MinCreateRevision), CreatedMax: keyspace.Revision(r.MaxCreateRevision),
		}}
	if err := checkKeys(r.Key, r.RangeEnd); err != nil {
		return op, err
	}
	if !op.Valid() {
		return op, rpctypes.ErrGRPCInvalidSortOption
	}
	return op, nil
}

// enum converts a protobuf enum, which can hold any number. Unknown values stay invalid.
func enum[T ~int32](n T) uint8 {
	if n < 0 || n > math.MaxUint8 {
		return math.MaxUint8
	}
	return uint8(n)
}

func checkKeys(key, end []byte) error {
	switch {
	case len(key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case len(key) > keyspace.KeySizeMax, len(end) > keyspace.KeySizeMax:
		return errLongKey
	default:
		return nil
	}
}

func putOp(r *pb.PutRequest) (keyspace.Op, error) {
	op := keyspace.Op{
		Kind: keyspace.Put, Interval: keyspace.Interval{Key: string(r.Key)}, Value: string(r.Value),
		Lease:     keyspace.LeaseID(r.Lease),
		KeepValue: r.IgnoreValue, KeepLease: r.IgnoreLease, WithPrevious: r.PrevKv,
	}
	if err := checkKeys(r.Key, nil); err != nil {
		return op, err
	}
	switch {
	case len(r.Value) > keyspace.ValueSizeMax:
		return op, errLongValue
	case r.IgnoreValue && len(r.Value) > 0:
		return op, rpctypes.ErrGRPCValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return op, rpctypes.ErrGRPCLeaseProvided
	}
	return op, nil
}

func deleteOp(r *pb.DeleteRangeRequest) (keyspace.Op, error) {
	if err := checkKeys(r.Key, r.RangeEnd); err != nil {
		return keyspace.Op{}, err
	}
	return keyspace.Op{
		Kind: keyspace.Delete, Interval: keyspace.Interval{Key: string(r.Key), End: string(r.RangeEnd)},
		WithPrevious: r.PrevKv,
	}, nil
}

func pairOf(p *keyspace.Pair) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: []byte(p.Key), Value: []byte(p.Value), CreateRevision: int64(p.Created), ModRevision: int64(p.Modified),
		Version: p.Version, Lease: int64(p.Lease),
	}
}

func pairsOf(all []keyspace.Pair) []*mvccpb.KeyValue {
	pairs := make([]*mvccpb.KeyValue, len(all))
	for i := range all {
		pairs[i] = pairOf(&all[i])
	}
	return pairs
}

func rangeResponse(h *pb.ResponseHeader, r *keyspace.Result) *pb.RangeResponse {
	return &pb.RangeResponse{Header: h, Kvs: pairsOf(r.Pairs), Count: r.Count, More: r.More}
}

func putResponse(h *pb.ResponseHeader, r *keyspace.Result) *pb.PutResponse {
	p := &pb.PutResponse{Header: h}
	if len(r.Pairs) > 0 {
		p.PrevKv = pairOf(&r.Pairs[0])
	}
	return p
}

func deleteResponse(h *pb.ResponseHeader, r *keyspace.Result) *pb.DeleteRangeResponse {
	return &pb.DeleteRangeResponse{Header: h, Deleted: r.Count, PrevKvs: pairsOf(r.Pairs)}
}

// responseOp returns the response to one operation of a transaction.
func responseOp(r *keyspace.Result) *pb.ResponseOp {
	h := &pb.ResponseHeader{Revision: int64(r.Revision)}
	switch r.Kind {
	case keyspace.Put:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: putResponse(h, r)}}
	case keyspace.Delete:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: deleteResponse(h, r)}}
	default:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: rangeResponse(h, r)}}
	}
}

// sessionKey appears in every session key of package lockapi/etcd, whose acquires all compare that
// key. That package builds locks from etcd keys by its own rules, which here would not exclude the
// node's other clients, so its transactions are rejected.
const sessionKey = "lockd:session:"

func txnOf(r *pb.TxnRequest) (*keyspace.Txn, error) {
	if slices.ContainsFunc(r.Compare, func(c *pb.Compare) bool { return bytes.Contains(c.Key, []byte(sessionKey)) }) {
		return nil, errNotEtcd
	}
	if len(r.Compare) > keyspace.OpsMax || len(r.Success) > keyspace.OpsMax || len(r.Failure) > keyspace.OpsMax {
		return nil, rpctypes.ErrGRPCTooManyOps
	}
	t := &keyspace.Txn{If: make([]keyspace.Compare, len(r.Compare))}
	for i, c := range r.Compare {
		if err := checkKeys(c.Key, c.RangeEnd); err != nil {
			return nil, err
		}
		t.If[i] = compareOf(c)
		if !t.If[i].Valid() {
			return nil, errCompare
		}
	}
	var err error
	if t.Then, err = opsOf(r.Success); err != nil {
		return nil, err
	}
	t.Else, err = opsOf(r.Failure)
	return t, err
}

func compareOf(c *pb.Compare) keyspace.Compare {
	return keyspace.Compare{
		Interval: keyspace.Interval{Key: string(c.Key), End: string(c.RangeEnd)},
		Field:    compared(c.Target), Relation: keyspace.Relation(enum(c.Result)), Value: string(c.GetValue()),
		// At most one is set, and the rest are 0.
		Number: c.GetVersion() + c.GetCreateRevision() + c.GetModRevision() + c.GetLease(),
	}
}

func compared(target pb.Compare_CompareTarget) keyspace.Field {
	if n := enum(target); n < math.MaxUint8 {
		return keyspace.Field(n) + keyspace.FieldVersion // the first value in both enums
	}
	return math.MaxUint8
}

func opsOf(all []*pb.RequestOp) (ops []keyspace.Op, err error) {
	ops = make([]keyspace.Op, len(all))
	for i, r := range all {
		switch r := r.Request.(type) {
		case *pb.RequestOp_RequestRange:
			ops[i], err = rangeOp(r.RequestRange)
		case *pb.RequestOp_RequestPut:
			ops[i], err = putOp(r.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			ops[i], err = deleteOp(r.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn: // only validated here; see nested
			_, err = txnOf(r.RequestTxn)
		default:
			err = errNoRequest
		}
		if err != nil {
			return nil, err
		}
	}
	if keyspace.DuplicateKey(ops) != "" { // even in the branch not taken, as in etcd
		return nil, rpctypes.ErrGRPCDuplicateKey
	}
	return ops, nil
}
