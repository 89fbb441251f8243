package etcd

import (
	"bytes"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
)

var (
	errNoLeader  = status.Error(codes.Unknown, "election: no leader")
	errNotLeader = status.Error(codes.Unknown, "election: not leader")
	errNoKey     = status.Error(codes.Unknown, `"leader" field must be provided`)
)

// Campaign implements lockpb.ElectionServer.
func (s *server) Campaign(ctx context.Context, r *lockpb.CampaignRequest) (*lockpb.CampaignResponse, error) {
	p, err := s.enqueue(ctx, string(r.Name), string(r.Value), r.Lease)
	if err != nil {
		return nil, err
	}
	leader := &lockpb.LeaderKey{Name: r.Name, Key: []byte(p.key), Rev: int64(p.created), Lease: int64(p.lease)}
	return &lockpb.CampaignResponse{Header: s.header(p.held), Leader: leader}, nil
}

// Proclaim implements lockpb.ElectionServer.
func (s *server) Proclaim(ctx context.Context, r *lockpb.ProclaimRequest) (*lockpb.ProclaimResponse, error) {
	put := &pb.PutRequest{Key: r.GetLeader().GetKey(), Value: r.Value, IgnoreLease: true}
	a, err := s.asLeader(ctx, r.Leader, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	if err != nil {
		return nil, err
	}
	if !a.Succeeded {
		return nil, errNotLeader
	}
	return &lockpb.ProclaimResponse{Header: a.Header}, nil
}

// Resign implements lockpb.ElectionServer. It succeeds even if another candidate leads.
func (s *server) Resign(ctx context.Context, r *lockpb.ResignRequest) (*lockpb.ResignResponse, error) {
	remove := &pb.DeleteRangeRequest{Key: r.GetLeader().GetKey()}
	a, err := s.asLeader(ctx, r.Leader,
		&pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: remove}})
	if err != nil {
		return nil, err
	}
	return &lockpb.ResignResponse{Header: a.Header}, nil
}

// asLeader runs op if the leader's key is still the one that its campaign created.
func (s *server) asLeader(ctx context.Context, l *lockpb.LeaderKey, op *pb.RequestOp) (*pb.TxnResponse, error) {
	if l == nil {
		return nil, errNoKey
	}
	same := &pb.Compare{
		Target: pb.Compare_CREATE, Key: l.Key, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: l.Rev},
	}
	a, err := s.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{same}, Success: []*pb.RequestOp{op}})
	if err != nil {
		return nil, serviceError(err)
	}
	return a, nil
}

// Leader implements lockpb.ElectionServer.
func (s *server) Leader(ctx context.Context, r *lockpb.LeaderRequest) (*lockpb.LeaderResponse, error) {
	l, err := s.leader(ctx, string(r.Name))
	if err == nil && l.Kv == nil {
		err = errNoLeader
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// leader returns the election's leader. Kv is nil if there is none.
func (s *server) leader(ctx context.Context, name string) (*lockpb.LeaderResponse, error) {
	below := queueOf(name)
	a, err := s.Range(ctx, &pb.RangeRequest{
		Key: []byte(below.Key), RangeEnd: []byte(below.End), Limit: 1, SortTarget: pb.RangeRequest_CREATE,
		SortOrder: pb.RangeRequest_ASCEND,
	})
	if err != nil {
		return nil, serviceError(err)
	}
	l := &lockpb.LeaderResponse{Header: a.Header}
	if len(a.Kvs) > 0 {
		l.Kv = a.Kvs[0]
	}
	return l, nil
}

// Observe implements lockpb.ElectionServer. It reports a leader's values in order, from the one
// that it finds, and fails if the history has lost some of a leader that still leads. As in etcd,
// it can miss a leader whose term is brief.
func (s *server) Observe(r *lockpb.LeaderRequest, stream grpc.ServerStreamingServer[lockpb.LeaderResponse]) error {
	ctx, done, err := s.callers.begin(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	var last *mvccpb.KeyValue
	report := func(l *lockpb.LeaderResponse) error {
		if bytes.Equal(l.Kv.Key, last.GetKey()) && l.Kv.ModRevision == last.GetModRevision() {
			return nil
		}
		if l.Kv.CreateRevision == last.GetCreateRevision() && l.Kv.Version > last.GetVersion()+1 {
			return rpctypes.ErrGRPCCompacted
		}
		last = l.Kv
		if err := check(s.service.Authorizer.CallerOf(ctx), actionObserve, r); err != nil { // policies can change
			return denied(err)
		}
		return stream.Send(l)
	}
	for {
		l, err := s.leader(ctx, string(r.Name))
		if err != nil {
			return err
		}
		if l.Kv == nil {
			_, err = s.awaitChange(ctx, keyspace.Revision(l.Header.Revision)+1, queueOf(string(r.Name)))
		} else {
			err = s.followLeader(ctx, l, report)
		}
		if err != nil {
			return err
		}
	}
}

// followLeader reports a leader and its later values, until its key is deleted or the history can
// no longer tell. No other key can get ahead of it meanwhile.
func (s *server) followLeader(
	ctx context.Context, l *lockpb.LeaderResponse, report func(*lockpb.LeaderResponse) error,
) error {
	if err := report(l); err != nil {
		return err
	}
	key, seen := keyspace.Interval{Key: string(l.Kv.Key)}, keyspace.Revision(l.Header.Revision)
	for {
		events, err := s.awaitChange(ctx, seen+1, key)
		if len(events) == 0 {
			return err
		}
		for _, e := range events {
			if e.Pair == nil {
				return nil
			}
			seen = e.Revision
			if err := report(&lockpb.LeaderResponse{Header: s.header(seen), Kv: pairOf(e.Pair)}); err != nil {
				return err
			}
		}
	}
}
