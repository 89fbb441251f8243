package etcd

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A stream renews many leases with few log entries. Expired leases get a TTL of 0.
func TestKeepAliveOfManyLeases(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	ctx := contextOf(t)
	api := pb.NewLeaseClient(dial(t, node).ActiveConnection())
	const leases = 500
	for id := int64(1); id <= leases; id += 2 {
		if _, err := api.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: 60}); err != nil {
			t.Fatal(err)
		}
	}
	s, err := api.LeaseKeepAlive(ctx)
	require.NoError(t, err)
	before := node.Admin().Metrics().Entries
	for id := int64(1); id <= leases; id++ {
		require.NoError(t, s.Send(&pb.LeaseKeepAliveRequest{ID: id}))
	}
	if err := s.CloseSend(); err != nil { // all still get a response
		t.Fatal(err)
	}
	for id := int64(1); id <= leases; id++ {
		r, err := s.Recv()
		require.NoError(t, err)
		if r.ID != id || r.TTL != 60*(id%2) {
			t.Errorf("%v instead of lease %d", r, id)
		}
	}
	_, err = s.Recv()
	assert.ErrorIs(t, err, io.EOF)
	if n := node.Admin().Metrics().Entries - before; n > renewalBurst+leases/10 {
		t.Errorf("%d entries for %d renewals", n, leases)
	}
}

// Leases report their TTL and their keys.
func TestLeases(t *testing.T) {
	t.Parallel()
	ctx := contextOf(t)
	node := startNodes(t, 1)[0]
	api := pb.NewLeaseClient(dial(t, node).ActiveConnection())
	kv := pb.NewKVClient(dial(t, node).ActiveConnection())
	_, err := api.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: 7, TTL: 1000})
	require.NoError(t, err)
	for _, key := range []string{"b", "a"} {
		if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Lease: 7}); err != nil {
			t.Fatal(err)
		}
	}
	r, err := api.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: 7, Keys: true})
	if err != nil || r.GrantedTTL != 1000 || r.TTL > 1000 || r.TTL < 900 || len(r.Keys) != 2 || string(r.Keys[0]) != "a" {
		t.Errorf("got %v, %v; want a TTL of 1000, mostly left, and both keys", r, err)
	}
	if r, err := api.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: 8}); err != nil || r.ID != 8 || r.TTL != -1 ||
		r.GrantedTTL != 0 {
		t.Errorf("no lease: %v, %v", r, err)
	}
	if r, err := api.LeaseLeases(ctx, &pb.LeaseLeasesRequest{}); err != nil || len(r.Leases) != 1 || r.Leases[0].ID != 7 {
		t.Errorf("got %v, %v; want only lease 7", r, err)
	}
}

func TestLeaseBelongsToItsIdentity(t *testing.T) {
	withFakeNode(t, func(t *testing.T, _ *fakeNode, s *server) {
		const rule = "{prefix: a, rights: [acquire]}"
		s.service.Authorizer, _ = authorizerOf(t, rule, rule)
		anonymous := s.service.Authorizer.Caller("etcd", nil, nil)
		me, other := anonymous.With("me").Context(t.Context()), anonymous.Context(t.Context())
		require.NoError(t, errOf(s.LeaseGrant(me, &pb.LeaseGrantRequest{ID: 7, TTL: 60})))
		renewal, revoke := &pb.LeaseKeepAliveRequest{ID: 7}, &pb.LeaseRevokeRequest{ID: 7}
		assert.Zero(t, openKeepAlive(other, s).ask(renewal).GetTTL())
		assert.ErrorIs(t, errOf(s.LeaseRevoke(other, revoke)), rpctypes.ErrGRPCLeaseNotFound)
		own := openKeepAlive(me, s)
		for range 3 {
			time.Sleep(40 * time.Second)
			assert.EqualValues(t, 60, own.ask(renewal).GetTTL())
		}
		assert.NoError(t, errOf(s.LeaseRevoke(me, revoke)))
	})
}

// commitTime is how long a batch of a renewalLog takes.
const commitTime = 2 * time.Millisecond

// A renewalLog is a batcher that records the sizes of its batches.
type renewalLog struct {
	renewals
	sizes chan int
}

func newRenewalLog() *renewalLog {
	r := &renewalLog{sizes: make(chan int, 1<<16)}
	r.run = func(_ context.Context, batch *keyspace.Request) (*keyspace.Response, error) {
		r.sizes <- len(batch.Renewals)
		time.Sleep(commitTime)
		return &keyspace.Response{}, nil
	}
	return r
}

// renew renews a lease, and returns how long that took.
func (r *renewalLog) renew() time.Duration {
	start := time.Now()
	<-r.add(keyspace.Renewal{Lease: 1}, nil).done
	return time.Since(start)
}

// load adds n renewals in each period for a time, and returns the number of batches sent meanwhile.
func (r *renewalLog) load(n int, period, total time.Duration) int {
	before := len(r.sizes)
	for range total / period {
		for range n {
			r.add(keyspace.Renewal{Lease: 1}, nil)
		}
		time.Sleep(period)
	}
	return len(r.sizes) - before
}

// A holder that checks its lock by renewing waits only for the commit, until the budget is spent.
func TestIdleNodeRenewsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRenewalLog()
		for range 2 {
			for range renewalBurst {
				require.Equal(t, commitTime, r.renew())
			}
			const seconds = 10
			n := 0
			for start := time.Now(); time.Since(start) < seconds*time.Second; n++ {
				require.LessOrEqual(t, r.renew(), batchInterval+commitTime)
			}
			assert.InDelta(t, 10*seconds, n, 2)
			r.load(10, time.Millisecond, time.Minute)
			time.Sleep(renewalDebtMax + renewalBurst*batchInterval)
		}
	})
}

func TestRenewalsShareBatchBehindOneInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRenewalLog()
		r.load(1, commitTime/2, commitTime/2)
		r.add(keyspace.Renewal{Lease: 1}, nil)
		assert.Equal(t, commitTime/2+commitTime, r.renew())
		assert.Equal(t, []int{1, 2}, []int{<-r.sizes, <-r.sizes})
	})
}

// etcd's Go client sends all renewals that are due in one clump, on one stream.
func TestClumpOfRenewalsSharesBatch(t *testing.T) {
	withFakeNode(t, func(t *testing.T, _ *fakeNode, s *server) {
		sizes := make(chan int, renewalBurst)
		run := s.renewals.run
		s.renewals.run = func(ctx context.Context, batch *keyspace.Request) (*keyspace.Response, error) {
			sizes <- len(batch.Renewals)
			time.Sleep(commitTime)
			return run(ctx, batch)
		}
		stream := openKeepAlive(t.Context(), s)
		for range 20 {
			stream.requests <- &pb.LeaseKeepAliveRequest{ID: 1}
		}
		time.Sleep(time.Second)
		assert.Equal(t, []int{1, 19}, []int{<-sizes, <-sizes})
	})
}

// A request that was sent to a failed leader can take seconds.
func TestStuckBatchDelaysRenewalsByOneInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stuck := newRenewalLog(), make(chan struct{})
		defer close(stuck)
		run := r.run
		r.run = func(ctx context.Context, batch *keyspace.Request) (*keyspace.Response, error) {
			if batch.Renewals[0].Lease == 2 {
				<-stuck
				return nil, rpctypes.ErrGRPCTimeout
			}
			return run(ctx, batch)
		}
		r.add(keyspace.Renewal{Lease: 2}, nil)
		assert.Equal(t, batchInterval+commitTime, r.renew())
	})
}

// Under load, every batch stays open for its whole interval, even after a pause between renewals.
func TestSustainedRenewalsAreBatched(t *testing.T) {
	for _, c := range []struct {
		renewals int
		period   time.Duration
		batches  int // per minute
	}{
		{1, 3 * time.Millisecond, 589},
		{1, 40 * time.Millisecond, 500},
		{150, 500 * time.Millisecond, 120}, // etcd's Go client sends what is due twice a second
		{1000, 20 * time.Second, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRenewalLog()
			r.load(c.renewals, c.period, time.Minute)
			assert.InDelta(t, c.batches, r.load(c.renewals, c.period, time.Minute), float64(c.batches/100), "%+v", c)
			time.Sleep(time.Second)
		})
	}
}

func TestFullBatchOfRenewalsIsSentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRenewalLog()
		var last *part
		for range 1 + keyspace.RenewalsMax + 1 {
			last = r.add(keyspace.Renewal{Lease: 1}, last)
			synctest.Wait()
		}
		assert.Equal(t, []int{0}, last.at)
		for _, want := range []int{1, keyspace.RenewalsMax, 1, 0} {
			assert.Equal(t, want, nextOrZero(r.sizes))
		}
	})
}
