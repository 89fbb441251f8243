package etcd

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/lockapi"
	engine "github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A neverRevoking store responds to everything but a revocation.
type neverRevoking struct{ *store }

func (neverRevoking) LeaseRevoke(
	ctx context.Context, _ *pb.LeaseRevokeRequest, _ ...grpc.CallOption,
) (*pb.LeaseRevokeResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// The response to a renewal must not pass for the confirmation of a close.
func TestRenewalDuringClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newStore(), time.Now()
		b := s.open(t)
		b.leases = neverRevoking{s}
		clocked := engine.Clocked{Backend: b, Now: func() time.Duration { return time.Since(began) }}
		c, err := lockapi.New(clocked, lockapi.Options{})
		require.NoError(t, err)
		storetest.Hold(t, c.Mutex("x"))
		err = c.Close(t.Context())
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.ErrorContains(t, err, "etcd does not respond")
	})
}
