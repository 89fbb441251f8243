package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/machine"
)

// A session is this package's state for a state machine session. Its ID is its lease ID.
//
// A command gets a response only if the lease will live for another TTL. A response extends the
// client's local lease by one TTL, so the etcd lease outlives it.
type session struct {
	id    api.SessionID
	label string
	nonce api.Nonce // of its OpOpen
	ttl   time.Duration

	ctx    context.Context // ends once the lease is revoked, or the backend is closed
	cancel func()

	// b.mu guards the fields below.
	seen    int64         // the last revision of its record
	over    bool          // it has ended, or is lost and will expire
	life    time.Duration // the lease's TTL
	renewed time.Duration // a time just before the last renewal
	end     *api.Outcome  // set if the lease must be revoked; delivered afterwards
	left    []*queueKey   // keys that end with the lease

	failed map[api.Seq]api.Status // releases that the state machine has executed, but etcd has not confirmed
}

// spare returns how much a lease outlives the TTL: at least a second, because leases count whole
// seconds.
func spare(ttl time.Duration) time.Duration { return max(ttl/4, time.Second) }

// Fresh reports whether the lease outlasts a local lease that begins now.
func (s *session) Fresh(now time.Duration) bool {
	return s.over || machine.Outlasts(now-s.renewed, s.life, s.ttl)
}

// open opens a session: a lease with a record.
func (b *Backend) open(c *api.Command) (api.Result, error) {
	b.mu.Lock()
	id := api.SessionID(b.unique())
	b.mu.Unlock()
	s := &session{id: id, label: c.Label, ttl: time.Duration(c.TTL)}
	seconds := int64((s.ttl + spare(s.ttl) + time.Second - 1) / time.Second)
	lease, err := try(b, workOpen, func(ctx context.Context) (*pb.LeaseGrantResponse, error) {
		s.renewed = b.now()
		return b.leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(s.id), TTL: seconds})
	})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseExist) { // a response was lost
		return api.Result{}, backend.ErrUnavailable // the retry uses a new ID; this lease will expire
	}
	if err != nil {
		return api.Result{}, err
	}
	s.life = time.Duration(lease.TTL) * time.Second
	written, err := try(b, workOpen, func(ctx context.Context) (*clientv3.PutResponse, error) {
		return b.client.Put(ctx, b.recordOf(s.id), "", clientv3.WithLease(clientv3.LeaseID(s.id)))
	})
	if err != nil {
		// Each retry would leave another lease. If this fails too, the lease expires.
		ctx, cancel := context.WithTimeout(b.ctx, tryTimeout)
		defer cancel()
		_, _ = b.leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(s.id)})
		return api.Result{}, err
	}
	s.seen = written.Header.Revision
	s.ctx, s.cancel = context.WithCancel(b.ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.machine.State.NextSession(s.id)
	response := b.apply(nil, *c)
	b.flush()
	if response.Status != api.StatusOK {
		b.machine.Go(func() { b.revoke(s) })
		return response, nil
	}
	s.nonce = c.Nonce
	b.sessions[s.id], b.opened[s.nonce] = s, s.id
	b.machine.Go(func() { b.watchSession(s, written.Header.Revision) })
	return response, nil
}

// unique returns a session ID that no process has used. It starts with a timestamp and
// increases within this process. b.mu is held.
func (b *Backend) unique() uint64 {
	const random = 21 // bits
	b.last = max(b.last+1, uint64(time.Now().UnixMilli())<<random|rand.N(uint64(1<<random)))
	return b.last
}

// lockFresh locks b.mu once the session's lease will live for another TTL, so that the state
// machine may renew the session now. On error, b.mu is not locked.
//
// It also ends what is due. Machine time is frozen, so the caller's next command finds the state
// that the caller has checked. Otherwise an acquire that needed no key, because it was blocked or a
// reentry, could start a hold without one.
func (b *Backend) lockFresh(ctx context.Context, id api.SessionID) error {
	if err := machine.LockFresh(ctx, b.machine, b.sessions, id, b.renew); err != nil {
		return err
	}
	for b.machine.Due() {
		b.apply(nil)
	}
	b.flush()
	return nil
}

// renew renews the lease of a session.
func (b *Backend) renew(s *session) error {
	sent := b.now()
	b.mu.Lock()
	// A later response would not be fresh, and a short TTL leaves little time for another server.
	useful := max(s.life-s.ttl, spare(s.ttl))
	b.mu.Unlock()
	ctx, cancel := context.WithTimeout(b.ctx, min(tryTimeout, useful))
	defer cancel()
	left, err := b.keepAlive(ctx, s.id)
	b.note(workRenew, err)
	if err == nil && left > 0 {
		err = b.verify(s)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err != nil:
	case left <= 0:
		b.lose(s)
	default:
		s.renewed, s.life = sent, left
	}
	return err
}

// keepAlive renews a lease and returns its new TTL, or 0 if it does not exist. The renewal counts
// only if a quorum read succeeds afterwards in the same term; otherwise another leader may have
// started its countdown earlier.
func (b *Backend) keepAlive(ctx context.Context, id api.SessionID) (time.Duration, error) {
	var r *pb.LeaseKeepAliveResponse
	err := b.account.do(ctx, func() error {
		stream, err := b.leases.LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		// After io.EOF, Recv has the cause.
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		r, err = stream.Recv()
		_ = stream.CloseSend()
		return err
	})
	if err != nil {
		return 0, err
	}
	read, err := b.client.Get(ctx, b.recordOf(id), clientv3.WithKeysOnly())
	if err != nil {
		return 0, err
	}
	if r.Header.RaftTerm != read.Header.RaftTerm {
		return 0, fmt.Errorf("leader changed during renewal: %w", backend.ErrUnavailable)
	}
	if read.Count == 0 {
		return 0, nil
	}
	return time.Duration(r.TTL) * time.Second, nil
}
