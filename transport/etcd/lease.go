package etcd

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/serving/contain/calls"
)

// LeaseGrant implements pb.LeaseServer.
func (s *server) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if r.TTL > keyspace.TTLMax {
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	}
	a, err := s.do(ctx, &keyspace.Request{Kind: keyspace.Grant, Lease: keyspace.LeaseID(r.ID), TTL: r.TTL})
	if err != nil {
		return nil, err
	}
	return &pb.LeaseGrantResponse{Header: s.header(a.Revision), ID: int64(a.Leases[0].ID), TTL: a.Leases[0].TTL}, nil
}

// LeaseRevoke implements pb.LeaseServer.
func (s *server) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	a, err := s.do(ctx, &keyspace.Request{Kind: keyspace.Revoke, Lease: keyspace.LeaseID(r.ID)})
	if err != nil {
		return nil, err
	}
	return &pb.LeaseRevokeResponse{Header: s.header(a.Revision)}, nil
}

// LeaseTimeToLive implements pb.LeaseServer.
func (s *server) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	view, err := s.view(ctx, false)
	if err != nil {
		return nil, leaderError(err)
	}
	lease, keys := view.Lease(keyspace.LeaseID(r.ID))
	if r.Keys {
		if err := denied(s.service.Authorizer.CallerOf(ctx).Check(actionTimeToLive, keys...)); err != nil {
			return nil, err
		}
	}
	a := &pb.LeaseTimeToLiveResponse{Header: s.header(view.Revision), ID: r.ID, TTL: lease.Left, GrantedTTL: lease.TTL}
	if lease.TTL == 0 {
		a.TTL = -1 // expired or never existed
	}
	for i := 0; r.Keys && i < len(keys); i++ {
		a.Keys = append(a.Keys, []byte(keys[i]))
	}
	return a, nil
}

// LeaseLeases implements pb.LeaseServer.
func (s *server) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	view, err := s.view(ctx, false)
	if err != nil {
		return nil, leaderError(err)
	}
	a := &pb.LeaseLeasesResponse{Header: s.header(view.Revision)}
	for _, id := range view.Leases() {
		a.Leases = append(a.Leases, &pb.LeaseStatus{ID: int64(id)})
	}
	return a, nil
}

// LeaseKeepAlive implements pb.LeaseServer. A client can pipeline renewals for any number of leases
// on one stream. The response for an expired lease has a TTL of 0.
func (s *server) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	ctx := stream.Context()
	leader, err := s.monitorLeader(ctx)
	if err != nil {
		return err
	}
	parts := make(chan *part, 1)     // so that the next batch fills while the current one is in flight
	ended := rpctypes.ErrGRPCStopped // why parts was closed; this error stands for a panic
	go func() {
		defer close(parts)
		defer s.service.Panics.Contain(protocol, func() { calls.End(ctx) })
		ended = s.receiveRenewals(stream, parts)
	}()
	next := parts // nil while current is pending
	var (
		current *part
		done    <-chan struct{}
	)
	for {
		select {
		case current = <-next:
			if current == nil {
				return ended
			}
			next = nil
			done = current.done
		case <-done:
			if err := s.sendRenewals(stream, current); err != nil {
				return err
			}
			next = parts
			done = nil
		case <-leader.changes:
			leader.update()
		case <-leader.late:
			return rpctypes.ErrGRPCNoLeader
		case <-ctx.Done():
			return errorOf(context.Cause(ctx))
		}
	}
}

// receiveRenewals adds the client's renewals to the next batch until its input ends.
func (s *server) receiveRenewals(stream pb.Lease_LeaseKeepAliveServer, to chan<- *part) error {
	var last *part
	who := s.service.Authorizer.CallerOf(stream.Context())
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := denied(who.Check(actionKeepAlive)); err != nil { // its rights might have changed
			return err
		}
		p := s.renewals.add(keyspace.Renewal{Lease: keyspace.LeaseID(r.ID), By: leasesOf(who)}, last)
		if p == last {
			continue
		}
		select {
		case to <- p:
			last = p
		case <-stream.Context().Done():
			return nil
		}
	}
}

func (s *server) sendRenewals(stream pb.Lease_LeaseKeepAliveServer, p *part) error {
	if p.err != nil {
		return leaderError(p.err)
	}
	h := s.header(p.response.Revision)
	for _, i := range p.at {
		l := &p.response.Leases[i]
		if err := stream.Send(&pb.LeaseKeepAliveResponse{Header: h, ID: int64(l.ID), TTL: l.TTL}); err != nil {
			return err
		}
	}
	return nil
}

const (
	// batchInterval is the longest that a renewal waits for others to share its request: 1/20 of
	// the minimum TTL. Without batching, 10,000 leases would cause thousands of requests a second.
	batchInterval = keyspace.TTLMin * time.Second / 20
	// renewalBurst is how many consecutive renewals an idle node sends without that wait.
	renewalBurst = 50
	// renewalDebtMax is how long a node can count as busy after its last renewal. It spans the 20 s
	// between the renewals of sessions with the default TTL of etcd's Go client.
	renewalDebtMax = 30 * time.Second
)

// renewals batches clients' lease renewals. Some holders check their lock by renewing its lease, so
// a node has a budget of one renewal per batchInterval that waits only for a batch in flight.
//
// The budget counts renewals, not batches. Clients send their renewals in clumps, and a budget of
// batches would recover between two clumps, and then be spent on splitting the next one.
type renewals struct {
	run func(context.Context, *keyspace.Request) (*keyspace.Response, error)

	mu       sync.Mutex
	next     *renewalBatch // the open batch, or nil
	inFlight int           // batches that await their response
	repaid   time.Time     // when the budget will be full again
}

// A renewalBatch is one request that renews many leases.
type renewalBatch struct {
	leases   []keyspace.Renewal
	timer    *time.Timer
	done     chan struct{} // closed once the fields below are set
	response *keyspace.Response
	err      error
}

// A part is one stream's share of a batch.
type part struct {
	*renewalBatch
	at []int // the indexes of its leases
}

// add adds a renewal to the open batch. last is the stream's previous part, which add extends and
// returns if its batch is still open.
func (r *renewals) add(one keyspace.Renewal, last *part) *part {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		next := &renewalBatch{done: make(chan struct{})}
		next.timer = time.AfterFunc(batchInterval, func() { r.flushIfOpen(next) })
		r.next = next
	}
	next := r.next
	if last == nil || last.renewalBatch != next {
		last = &part{renewalBatch: next}
	}
	last.at = append(last.at, len(next.leases))
	next.leases = append(next.leases, one)
	r.charge()
	if len(next.leases) == keyspace.RenewalsMax || r.isIdle() {
		r.flush()
	}
	return last
}

// burstTime is the time in which an empty budget fills.
const burstTime = renewalBurst * batchInterval

// charge takes one renewal from the budget, which can go into debt. The caller holds mu.
func (r *renewals) charge() {
	owed := max(0, time.Until(r.repaid)) + batchInterval
	r.repaid = time.Now().Add(min(owed, burstTime+renewalDebtMax))
}

// isIdle reports whether the open batch need not wait. The caller holds mu.
func (r *renewals) isIdle() bool { return r.inFlight == 0 && time.Until(r.repaid) <= burstTime }

// flush closes the open batch and starts to send it. The caller holds mu.
func (r *renewals) flush() {
	r.next.timer.Stop()
	r.inFlight++
	go r.send(r.next)
	r.next = nil
}

// flushIfOpen sends a batch whose interval has ended, unless it has been sent.
func (r *renewals) flushIfOpen(this *renewalBatch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == this {
		r.flush()
	}
}

func (r *renewals) send(this *renewalBatch) {
	this.response, this.err = r.run(context.Background(), &keyspace.Request{Kind: keyspace.Renew, Renewals: this.leases})
	r.mu.Lock()
	defer r.mu.Unlock()
	close(this.done)
	r.inFlight--
	if r.next != nil && r.isIdle() {
		r.flush()
	}
}
