package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Range implements pb.KVServer.
func (s *server) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	op, err := rangeOp(r)
	if err != nil {
		return nil, err
	}
	if r.Serializable {
		a, err := s.read(ctx, &keyspace.Txn{Then: []keyspace.Op{op}}, true)
		if err == nil && a.Code != keyspace.OK {
			err = refusal(a.Code, "")
		}
		if err != nil {
			return nil, err
		}
		return rangeResponse(s.header(a.Revision), &a.Results[0]), nil
	}
	if a := s.first(&op); a != nil {
		return a, nil
	}
	a, err := s.one(ctx, op)
	if err != nil {
		return nil, err
	}
	return rangeResponse(s.header(a.Revision), &a.Results[0]), nil
}

// first is the fast path for a waiter that checks for keys ahead of its own. If there are none, the
// node can tell from its local state, which saves one commit per lock handoff. The count might be
// stale, so only the request of etcd's concurrency package qualifies, which ignores the count.
// first returns nil if a linearizable read is needed.
func (s *server) first(op *keyspace.Op) *pb.RangeResponse {
	r := &op.Range
	waiter := keyspace.Range{
		CreatedMax: r.CreatedMax, Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Descending,
		KeysOnly: r.KeysOnly,
	}
	if r.CreatedMax <= 0 || *r != waiter {
		return nil
	}
	now, count, none := s.node.NoneCreatedUntil(r.CreatedMax, op.Interval)
	if !none {
		return nil
	}
	return &pb.RangeResponse{Header: s.header(now), Count: count}
}

// Put implements pb.KVServer.
func (s *server) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	op, err := putOp(r)
	if err != nil {
		return nil, err
	}
	a, err := s.one(ctx, op)
	if err != nil {
		return nil, err
	}
	return putResponse(s.header(a.Revision), &a.Results[0]), nil
}

// DeleteRange implements pb.KVServer.
func (s *server) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	op, err := deleteOp(r)
	if err != nil {
		return nil, err
	}
	a, err := s.one(ctx, op)
	if err != nil {
		return nil, err
	}
	return deleteResponse(s.header(a.Revision), &a.Results[0]), nil
}

// Txn implements pb.KVServer.
func (s *server) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	txn, err := txnOf(r)
	if err != nil {
		return nil, err
	}
	if nests(r) {
		return s.nested(ctx, r)
	}
	a, err := s.do(ctx, &keyspace.Request{Kind: keyspace.Transact, Txn: *txn})
	if err != nil {
		return nil, err
	}
	t := &pb.TxnResponse{
		Header: s.header(a.Revision), Succeeded: a.Succeeded, Responses: make([]*pb.ResponseOp, len(a.Results)),
	}
	for i := range a.Results {
		t.Responses[i] = responseOp(&a.Results[i])
	}
	return t, nil
}

// one runs a single-operation transaction.
func (s *server) one(ctx context.Context, op keyspace.Op) (*keyspace.Response, error) {
	return s.do(ctx, &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{op}}})
}

// do runs a request with the rights of ctx's client, and returns gRPC errors. A write expires if it
// is delayed, because the client might have given up and reused its lease for the next lock.
func (s *server) do(ctx context.Context, r *keyspace.Request) (*keyspace.Response, error) {
	who, expires := s.service.Authorizer.CallerOf(ctx), api.Instant(0)
	restrict(who, r)
	if !r.Idempotent() {
		expires = s.service.Expiry(ctx)
	}
	a, err := s.run(ctx, who.IdentityOrAddress(), r, expires)
	switch {
	case err != nil:
		return nil, err
	case a.Code == keyspace.Barred:
		return nil, refuseLock(who, r, a.Name)
	case a.Code != keyspace.OK:
		return nil, refusal(a.Code, a.Name)
	}
	return a, nil
}

// run runs a request for an identity ("" for this node), with the restrictions recorded in the
// request. The request has no effect after machine time expires, unless that is 0. If there is no
// response, run returns a gRPC error.
func (s *server) run(
	ctx context.Context, identity string, r *keyspace.Request, expires api.Instant,
) (*keyspace.Response, error) {
	if !s.currentOrigin().hasLeader && needsLeader(ctx) {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	if r.Reads() {
		return s.read(ctx, &r.Txn, false)
	}
	return s.propose(ctx, identity, r, expires)
}

// propose runs a request through the log.
func (s *server) propose(
	ctx context.Context, identity string, r *keyspace.Request, expires api.Instant,
) (*keyspace.Response, error) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	a, err := s.send(limited, identity, r, expires)
	if err != nil && ctx.Err() == nil && (r.Kind == keyspace.Grant || !r.Idempotent()) {
		return nil, errorOf(err) // not Unavailable, as in etcd: some clients would retry
	}
	if err != nil {
		return nil, timeoutError(ctx, err)
	}
	return a, nil
}

// view returns a snapshot of the keyspace, or a gRPC error.
func (s *server) view(ctx context.Context, stale bool) (*keyspace.View, error) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	view, err := s.node.ReadKeyspace(limited, stale)
	if err != nil {
		return nil, timeoutError(ctx, err)
	}
	return view, nil
}

// timeoutError returns the error for a request that got no response in time. ctx is the client's
// context.
func timeoutError(ctx context.Context, err error) error {
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return rpctypes.ErrGRPCTimeout
	}
	return errorOf(err)
}
