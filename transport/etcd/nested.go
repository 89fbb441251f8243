package etcd

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// Patroni maintains its leader key with a nested transaction: if the key is mine, rewrite it with
// my new lease; otherwise create it if it is absent. The node flattens such a transaction. It
// evaluates the comparisons on a snapshot, and runs the resulting operations on the condition that
// no compared key has changed since, retrying if one has. The log therefore never contains nested
// transactions.

// nests reports whether a transaction contains other transactions.
func nests(r *pb.TxnRequest) bool {
	isTxn := func(op *pb.RequestOp) bool { return op.GetRequestTxn() != nil }
	return slices.ContainsFunc(r.Success, isTxn) || slices.ContainsFunc(r.Failure, isTxn)
}

// nested runs a nested transaction.
func (s *server) nested(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	for {
		view, err := s.view(ctx, false)
		if err != nil {
			return nil, err
		}
		p := path{view: view}
		response := p.follow(r)
		if p.err != nil {
			return nil, p.err
		}
		// The flat transaction names revisions, which send takes for ones that the client has seen.
		//fault:overdue-nested-transaction-runs false
		if p.writes && s.mightFollowRetry(ctx, p.newest) {
			return nil, errorOf(caller.ErrGone)
		}
		done, err := s.Txn(ctx, &p.txn)
		switch {
		case err != nil:
			return nil, err
		case done.Succeeded:
			for i := range done.Responses {
				*p.responses[i] = done.Responses[i]
			}
			response.Header = done.Header
			return response, nil
		}
	}
}

// A path is the execution path of a nested transaction on a snapshot.
type path struct {
	view      *keyspace.View
	txn       pb.TxnRequest     // the flat equivalent, conditional on the compared keys
	responses []**pb.ResponseOp // where the responses to its operations go
	newest    keyspace.Revision // of the compared keys
	writes    bool
	err       error
}

// follow adds a transaction to the path and returns its response, with the operations' responses
// still unset. As in etcd, all comparisons precede all changes.
func (p *path) follow(r *pb.TxnRequest) *pb.TxnResponse {
	a := &pb.TxnResponse{Header: &pb.ResponseHeader{}, Succeeded: true}
	for _, c := range r.Compare {
		if len(c.RangeEnd) > 0 {
			p.err = errNestedRange
			return a
		}
		compare, modified := compareOf(c), int64(0)
		a.Succeeded = a.Succeeded && p.view.Holds(&compare)
		if found, _ := p.view.Get(compare.Interval, &keyspace.Range{}); found.Count > 0 {
			modified = int64(found.Pairs[0].Modified)
			p.newest = max(p.newest, found.Pairs[0].Modified)
		}
		p.txn.Compare = append(p.txn.Compare, &pb.Compare{
			Key: c.Key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: modified},
		})
	}
	ops := r.Success
	if !a.Succeeded {
		ops = r.Failure
	}
	a.Responses = make([]*pb.ResponseOp, len(ops))
	for i, op := range ops {
		if inner := op.GetRequestTxn(); inner != nil {
			a.Responses[i] = &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: p.follow(inner)}}
			continue
		}
		p.writes = p.writes || op.GetRequestRange() == nil
		p.txn.Success, p.responses = append(p.txn.Success, op), append(p.responses, &a.Responses[i])
	}
	return a
}
