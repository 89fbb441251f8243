package rpc

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A changingNode reports leader changes.
type changingNode struct {
	*machine
	changed chan struct{}
	now     admin.Status
	err     error
}

func (n *changingNode) LeaderChanges() <-chan struct{}               { return n.changed }
func (n *changingNode) Status(context.Context) (admin.Status, error) { return n.now, n.err }

// A new stream's hello does not wait for the next poll, and always identifies the cluster.
func TestHelloIsCurrent(t *testing.T) {
	n := &changingNode{machine: newMachine(), changed: make(chan struct{}), now: admin.Status{
		ClusterID: "c", Node: "a", Leader: "b", Predecessors: []string{"lost"}, AwaitsBackup: true, GraceMS: 1,
	}}
	s := newServer(t, n, service.Options{})
	defer s.Close()
	want := &lockdv1.Hello{
		ClusterId: "c", Node: "a", Leader: "b", Predecessors: []string{"lost"}, AwaitsBackup: true, InGracePeriod: true,
	}
	check := func(serving bool) {
		t.Helper()
		s.refreshForStream(t.Context())
		assert.EqualExportedValues(t, want, s.hello)
		r, err := s.health.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		require.NoError(t, err)
		assert.Equal(t, serving, r.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING)
	}
	check(true)
	close(n.changed)
	n.err, want.Leader = backend.ErrUnavailable, ""
	check(false)
	n.err, want.Leader = nil, "b"
	check(true)
	require.NoError(t, s.Shutdown(t.Context()))
	want.Draining = true
	check(false)
}

func TestDrainingNodeIsUnhealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, conn := serve(t, newMachine(), service.Options{})
		dial(t, conn)
		go func() { _ = s.Shutdown(t.Context()) }()
		synctest.Wait()
		r, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		require.NoError(t, err)
		assert.Equal(t, grpc_health_v1.HealthCheckResponse_NOT_SERVING, r.GetStatus())
	})
}
