package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Range implements pb.KVServer.
func (s *Server) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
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

// first answers a client that is told that it may be the first in a queue, and asks for keys before its own. If
// there is none, this node knows that without the others, which makes handing over a lock faster by a commit.
// Only the count may be that of a moment ago. It returns nil if the others have to be asked.
func (s *Server) first(op *keyspace.Op) *pb.RangeResponse {
	r := &op.Range
	if r.CreatedMax <= 0 || r.Limit != 1 || r.Revision > 0 || r.ModifiedMin != 0 || r.ModifiedMax != 0 {
		return nil
	}
	now, count, none := s.node.NoneCreatedUntil(r.CreatedMax, op.Interval)
	if !none {
		return nil
	}
	return &pb.RangeResponse{Header: s.header(now), Count: count}
}

// Put implements pb.KVServer.
func (s *Server) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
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
func (s *Server) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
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
func (s *Server) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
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
	t := &pb.TxnResponse{Header: s.header(a.Revision), Succeeded: a.Succeeded, Responses: make([]*pb.ResponseOp, len(a.Results))}
	for i := range a.Results {
		t.Responses[i] = responseOp(&a.Results[i])
	}
	return t, nil
}

// one runs a transaction of one operation.
func (s *Server) one(ctx context.Context, op keyspace.Op) (*keyspace.Response, error) {
	return s.do(ctx, &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{op}}})
}

// do runs a request of the client that ctx is from, with its rights; the error is one of gRPC. One that changes something is not executed
// much later: the client may have given up, and have the same lease for the next lock.
func (s *Server) do(ctx context.Context, r *keyspace.Request) (*keyspace.Response, error) {
	who, expires := s.caller(ctx), fsm.Instant(0)
	restrict(who, r)
	if !r.Idempotent() {
		expires = s.service.Expiry(ctx)
	}
	a, err := s.run(ctx, s.service.Guard.CallerOf(ctx).IdentityOrAddress(), r, expires)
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

// run runs a request for an identity ("" is this node), with the rights that are written into it, unless the machine time expires is over; 0 is never. The error is one of gRPC if there is no answer.
func (s *Server) run(ctx context.Context, identity string, r *keyspace.Request, expires fsm.Instant) (*keyspace.Response, error) {
	if !s.currentOrigin().hasLeader && needsLeader(ctx) {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	if r.Reads() {
		return s.read(ctx, &r.Txn, false)
	}
	return s.propose(ctx, identity, r, expires)
}

// propose runs a request through the log.
func (s *Server) propose(ctx context.Context, identity string, r *keyspace.Request, expires fsm.Instant) (*keyspace.Response, error) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	a, err := s.service.Agent.Keyspace(limited, identity, r, expires)
	if err != nil && ctx.Err() == nil && (r.Kind == keyspace.Grant || !r.Idempotent()) {
		return nil, errorOf(err) // etcd does not say Unavailable either: some clients would repeat it
	}
	if err != nil {
		return nil, unanswered(ctx, err)
	}
	return a, nil
}

// view returns all keys; the error is one of gRPC.
func (s *Server) view(ctx context.Context, stale bool) (*keyspace.View, error) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	view, err := s.node.ReadKeyspace(limited, stale)
	if err != nil {
		return nil, unanswered(ctx, err)
	}
	return view, nil
}

// unanswered is the error for a request that was not answered in time, ctx being the client's.
func unanswered(ctx context.Context, err error) error {
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return rpctypes.ErrGRPCTimeout
	}
	return errorOf(err)
}
