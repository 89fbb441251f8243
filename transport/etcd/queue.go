package etcd

import (
	"context"
	"errors"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// leaseTTL is that of the lease that a caller without one gets, in seconds. Nobody renews it.
const leaseTTL = 60

// A place is a key that the server has put for a caller, in the queue of a lock or an election.
type place struct {
	below   keyspace.Interval // all keys of the queue
	key     string
	lease   keyspace.LeaseID
	own     bool              // the lease was made for this call, and nobody else knows it
	shared  bool              // an earlier call had put the key
	created keyspace.Revision // the order of the queue
	written keyspace.Revision // by this call; 0 before
	held    keyspace.Revision // at which it was the first
	ahead   *keyspace.Pair    // the last that was known to be ahead
}

// queueOf is all keys of the queue of a name. '0' comes after '/'.
func queueOf(name string) keyspace.Interval {
	return keyspace.Interval{Key: name + "/", End: name + "0"}
}

// enqueue puts a key for a caller and waits until it is the first of its queue, as etcd's own library does: so all
// of them are in one queue. If the caller already has a place there with this lease, he gets that one. On an
// error, also if ctx ends, the place is given up.
func (s *Server) enqueue(ctx context.Context, name, value string, lease int64) (*place, error) {
	ctx, done, err := s.callers.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	p := &place{below: queueOf(name), lease: keyspace.LeaseID(lease)}
	if err = s.enter(ctx, p, value); err == nil {
		err = s.awaitTurn(ctx, p)
	}
	if ctx.Err() != nil { // also if he has just got it: nobody would know
		err = errorOf(context.Cause(ctx))
	}
	if err != nil {
		s.giveUp(p)
		return nil, serviceError(err)
	}
	return p, nil
}

// enter puts the key. It does not stop when the caller goes away, because then nobody would know whether the
// key is there. If the cluster does not answer, the key may stay until its lease ends.
func (s *Server) enter(ctx context.Context, p *place, value string) error {
	ctx = context.WithoutCancel(ctx)
	if p.lease == 0 {
		a, err := s.do(ctx, &keyspace.Request{Kind: keyspace.Grant, TTL: leaseTTL})
		if err != nil {
			return err
		}
		p.lease, p.own = a.Leases[0].ID, true
	}
	p.key = p.below.Key + strconv.FormatInt(int64(p.lease), 16)
	first := keyspace.Range{Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Ascending, KeysOnly: true}
	a, err := s.do(ctx, &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{
		{Kind: keyspace.Put, Interval: keyspace.Interval{Key: p.key}, Value: value, Lease: p.lease, WithPrevious: true},
		{Kind: keyspace.Get, Interval: p.below, Range: first},
	}}})
	if err != nil {
		return err
	}
	p.created, p.written = a.Revision, a.Revision
	if before := a.Results[0].Pairs; len(before) > 0 {
		p.shared, p.created = true, before[0].Created
	}
	if a.Results[1].Pairs[0].Key == p.key {
		p.held = a.Revision
	}
	return nil
}

// awaitTurn returns when nobody is ahead.
func (s *Server) awaitTurn(ctx context.Context, p *place) error {
	last := keyspace.Range{Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Descending, KeysOnly: true, CreatedMax: p.created - 1}
	for p.held == 0 {
		a, err := s.do(ctx, &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{
			{Kind: keyspace.Get, Interval: keyspace.Interval{Key: p.key}, Range: keyspace.Range{Limit: 1, KeysOnly: true}},
			{Kind: keyspace.Get, Interval: p.below, Range: last},
		}}})
		if err != nil {
			return err
		}
		own, ahead := a.Results[0].Pairs, a.Results[1].Pairs
		switch {
		case len(own) == 0 || own[0].Created != p.created: // etcd would go on waiting, for a place that is lost
			return rpctypes.ErrGRPCLeaseNotFound
		case len(ahead) == 0:
			p.held = a.Revision
		default:
			p.ahead = &ahead[0]
			if err := s.awaitChange(ctx, a.Revision+1, keyspace.Interval{Key: p.key}, keyspace.Interval{Key: p.ahead.Key}); err != nil {
				return err
			}
		}
	}
	return nil
}

// giveUp deletes what the call has put, so that nobody waits for a caller who has gone. The same caller may have
// asked several times with one lease, for example again after his connection broke. Then the place belongs to
// the last call; and if he may have the lock by one of the others, it stays.
func (s *Server) giveUp(p *place) {
	if p.written == 0 && !p.own || p.shared && p.ahead == nil {
		return
	}
	r := &keyspace.Request{Kind: keyspace.Revoke, Lease: p.lease}
	if !p.own {
		key := keyspace.Interval{Key: p.key}
		r = &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
			If:   []keyspace.Compare{{Interval: key, Field: keyspace.FieldModified, Number: int64(p.written)}},
			Then: []keyspace.Op{{Kind: keyspace.Delete, Interval: key}},
		}}
		if p.shared {
			ahead := keyspace.Interval{Key: p.ahead.Key}
			r.Txn.If = append(r.Txn.If, keyspace.Compare{Interval: ahead, Field: keyspace.FieldCreated, Number: int64(p.ahead.Created)})
		}
	}
	a, err := s.run(context.Background(), "", r, 0)
	if err == nil && a.Code != keyspace.OK && a.Code != keyspace.LeaseNotFound {
		err = refusal(a.Code, p.key)
	}
	if err != nil {
		s.logger.Warn("etcd: the place of a caller who went away stays until its lease ends", "key", p.key, "error", err)
	}
}

// awaitChange waits until one of the intervals has changed at or after a revision. It may also return nil if that
// can no longer be told. The error is that of ctx, or the node has stopped.
func (s *Server) awaitChange(ctx context.Context, from keyspace.Revision, of ...keyspace.Interval) error {
	r := newReader()
	for _, i := range of {
		w := &watch{Interval: i, reader: r}
		s.feed.add(w, from)
		defer s.feed.remove(w)
	}
	for {
		select {
		case <-r.wake:
		case <-ctx.Done():
			return errorOf(context.Cause(ctx))
		}
		w := s.feed.take(r)
		if w == nil {
			continue
		}
		events, err := s.feed.read(w, messageSize)
		switch {
		case errors.Is(err, keyspace.ErrCompacted), errors.Is(err, backend.ErrUnavailable), len(events) > 0:
			return nil
		case err != nil:
			return errorOf(err)
		}
	}
}

// serviceError is the error of a lock or election call. There etcd answers a refusal without its code.
func serviceError(err error) error {
	switch s := status.Convert(err); s.Code() {
	case codes.NotFound, codes.InvalidArgument:
		return status.Error(codes.Unknown, s.Message())
	default:
		return err
	}
}

// Lock implements v3lockpb.LockServer. The revision of the answer is greater than the fencing tokens of all
// earlier holders.
func (s *Server) Lock(ctx context.Context, r *v3lockpb.LockRequest) (*v3lockpb.LockResponse, error) {
	p, err := s.enqueue(ctx, string(r.Name), "", r.Lease)
	if err != nil {
		return nil, err
	}
	return &v3lockpb.LockResponse{Header: s.header(p.held), Key: []byte(p.key)}, nil
}

// Unlock implements v3lockpb.LockServer.
func (s *Server) Unlock(ctx context.Context, r *v3lockpb.UnlockRequest) (*v3lockpb.UnlockResponse, error) {
	a, err := s.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: r.Key})
	if err != nil {
		return nil, serviceError(err)
	}
	return &v3lockpb.UnlockResponse{Header: a.Header}, nil
}
