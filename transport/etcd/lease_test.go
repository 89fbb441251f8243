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
	if n := node.Admin().Metrics().Entries - before; n > leases/10 {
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

func TestFullBatchOfRenewalsIsSentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sizes := make(chan int, 3)
		r := renewals{run: func(_ context.Context, batch *keyspace.Request) (*keyspace.Response, error) {
			sizes <- len(batch.Renewals)
			return &keyspace.Response{}, nil
		}}
		var last *part
		for range keyspace.RenewalsMax + 1 {
			last = r.add(keyspace.Renewal{Lease: 1}, last)
		}
		assert.Equal(t, []int{0}, last.at)
		for _, want := range []int{keyspace.RenewalsMax, 1, 0} {
			assert.Equal(t, want, nextOrZero(sizes))
		}
	})
}
