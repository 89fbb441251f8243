package etcd

import (
	"context"
	"errors"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
)

// leaseTTL is the TTL in seconds of the lease granted to a caller that has none. It is never
// renewed.
const leaseTTL = 60

// A queueEntry is a key that the server has put in a lock or election queue for a caller.
type queueEntry struct {
	below   keyspace.Interval // the queue's key range
	key     string
	lease   keyspace.LeaseID
	own     bool              // the lease was granted for this call and is private to it
	reentry bool              // the key was already at the front, so the caller might hold the lock
	created keyspace.Revision // determines the queue order
	written keyspace.Revision // this call's write, or 0 before that
	held    keyspace.Revision // when it reached the front
}

// queueOf returns the key range of a name's queue. '0' is the byte after '/'.
func queueOf(name string) keyspace.Interval {
	return keyspace.Interval{Key: name + "/", End: name + "0"}
}

// enqueue puts a key for a caller and waits until it reaches the front of its queue. It follows the
// recipe of etcd's client library, so both share one queue. If the caller already has an entry with
// this lease, that entry is reused. On any error, including cancellation, the entry is abandoned.
func (s *server) enqueue(ctx context.Context, name, value string, lease int64) (*queueEntry, error) {
	ctx, done, err := s.callers.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	p := &queueEntry{below: queueOf(name), lease: keyspace.LeaseID(lease)}
	if err = s.enter(ctx, p, value); err == nil {
		err = s.awaitTurn(ctx, p)
	}
	if ctx.Err() != nil { // even if the lock was just granted: the caller would never know
		err = errorOf(context.Cause(ctx))
	}
	if err != nil {
		s.abandon(p)
		return nil, serviceError(err)
	}
	return p, nil
}

// enter puts the key. Once that is sent, it ignores cancellation, which would leave it unknown
// whether the key exists. If the cluster does not respond, the key might remain until its lease
// expires.
func (s *server) enter(ctx context.Context, p *queueEntry, value string) error {
	ctx = caller.Detach(ctx)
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
		p.created = before[0].Created
	}
	if a.Results[1].Pairs[0].Key == p.key {
		p.held, p.reentry = a.Revision, p.created != p.written
	}
	return nil
}

// awaitTurn blocks until the entry is at the front.
func (s *server) awaitTurn(ctx context.Context, p *queueEntry) error {
	last := keyspace.Range{
		Limit: 1, Sort: keyspace.FieldCreated, Order: keyspace.Descending, KeysOnly: true, CreatedMax: p.created - 1,
	}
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
		case len(own) == 0 || own[0].Created != p.created: // the entry is lost; etcd would keep waiting
			return rpctypes.ErrGRPCLeaseNotFound
		case len(ahead) == 0 && own[0].Modified != p.written:
			return s.claim(ctx, p)
		case len(ahead) == 0:
			p.held = a.Revision
		default:
			if _, err := s.awaitChange(ctx, a.Revision+1, keyspace.Interval{Key: p.key},
				keyspace.Interval{Key: ahead[0].Key}); err != nil {
				return err
			}
		}
	}
	return nil
}

// claim rewrites an entry that is at the front and belongs to a later call. That call then does not
// delete it, so this one can report the lock.
func (s *server) claim(ctx context.Context, p *queueEntry) error {
	key := keyspace.Interval{Key: p.key}
	a, err := s.do(ctx, &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
		If:   []keyspace.Compare{{Interval: key, Field: keyspace.FieldCreated, Number: int64(p.created)}},
		Then: []keyspace.Op{{Kind: keyspace.Put, Interval: key, Lease: p.lease, KeepValue: true}},
	}})
	if err != nil {
		return err
	}
	if !a.Succeeded {
		return rpctypes.ErrGRPCLeaseNotFound
	}
	p.held = a.Revision
	return nil
}

// abandon deletes what the call has put, so that no waiter is stuck behind a departed caller. A
// caller can make several calls with one lease, for example by retrying after a broken connection.
// The entry then belongs to the latest call. It stays if another call might have reported the lock:
// before this call's write, which makes this one a reentry, or after it, which takes a claim.
func (s *server) abandon(p *queueEntry) {
	if p.written == 0 && !p.own || p.reentry {
		return
	}
	r := &keyspace.Request{Kind: keyspace.Revoke, Lease: p.lease}
	if !p.own {
		key := keyspace.Interval{Key: p.key}
		r = &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{
			If:   []keyspace.Compare{{Interval: key, Field: keyspace.FieldModified, Number: int64(p.written)}},
			Then: []keyspace.Op{{Kind: keyspace.Delete, Interval: key}},
		}}
	}
	a, err := s.run(context.Background(), "", r, 0)
	if err == nil && a.Code != keyspace.OK && a.Code != keyspace.LeaseNotFound {
		err = refusal(a.Code, p.key)
	}
	if err != nil {
		s.logger.Warn("etcd: abandoned queue entry remains until its lease expires", "key", p.key, "error", err)
	}
}

// awaitChange waits until one of the intervals has changed at or after revision from, and returns
// its first changes. It returns none if the history can no longer tell. It fails if ctx is done or
// the node has stopped.
func (s *server) awaitChange(
	ctx context.Context, from keyspace.Revision, of ...keyspace.Interval,
) ([]*keyspace.Event, error) {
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
			return nil, errorOf(context.Cause(ctx))
		}
		w := s.feed.take(r)
		if w == nil {
			continue
		}
		events, err := s.feed.read(w, messageSize)
		switch {
		case errors.Is(err, keyspace.ErrCompacted), errors.Is(err, backend.ErrUnavailable), len(events) > 0:
			return events, nil
		case err != nil:
			return nil, errorOf(err)
		}
	}
}

// serviceError converts the error of a lock or election call, for which etcd drops the status code
// of a rejection.
func serviceError(err error) error {
	switch s := status.Convert(err); s.Code() {
	case codes.NotFound, codes.InvalidArgument:
		return status.Error(codes.Unknown, s.Message())
	default:
		return err
	}
}

// Lock implements lockpb.LockServer. The response's revision is higher than every earlier
// holder's fencing token.
func (s *server) Lock(ctx context.Context, r *lockpb.LockRequest) (*lockpb.LockResponse, error) {
	p, err := s.enqueue(ctx, string(r.Name), "", r.Lease)
	if err != nil {
		return nil, err
	}
	return &lockpb.LockResponse{Header: s.header(p.held), Key: []byte(p.key)}, nil
}

// Unlock implements lockpb.LockServer.
func (s *server) Unlock(ctx context.Context, r *lockpb.UnlockRequest) (*lockpb.UnlockResponse, error) {
	a, err := s.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: r.Key})
	if err != nil {
		return nil, serviceError(err)
	}
	return &lockpb.UnlockResponse{Header: a.Header}, nil
}
