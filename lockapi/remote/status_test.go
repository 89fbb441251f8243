package remote

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

type withStatus struct{ *mem.Backend }

func (withStatus) Status(context.Context) (admin.Status, error) {
	return admin.Status{ClusterID: "c1", Node: "n1", Leader: "n1"}, nil
}

// Clients have used up an address's connection quota. An operator at that address can still read
// the node's status.
func TestStatusWithoutAFreeConnection(t *testing.T) {
	t.Parallel()
	machine := mem.New()
	t.Cleanup(func() { _ = machine.Close() })
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = port.Close() })
	port.Usage().WithLimit(usage.Connections, 4) // two of them for the first identity
	b := withStatus{machine}
	s, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Usage: port.Usage()})
	require.NoError(t, err)
	server := rpc.New(&host.Host{Service: s}, rpc.Options{})
	served := make(chan error, 1)
	go func() { served <- server.Serve(port.Listener(transport.GRPC)) }()
	t.Cleanup(func() {
		server.Close()
		_ = s.Close(context.Background())
		<-served
	})
	open := func() *Backend {
		b, err := Open([]string{port.Addr().String()}, Options{})
		require.NoError(t, err)
		t.Cleanup(func() { _ = b.Close() })
		return b
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 2 {
		require.NoError(t, open().Reach(ctx))
	}
	operator := open()
	short, end := context.WithTimeout(ctx, 100*time.Millisecond)
	defer end()
	require.ErrorIs(t, operator.Reach(short), lockapi.ErrUnavailable, "a third client")
	if s, err := operator.Status(ctx); err != nil || s.Node != "n1" {
		t.Errorf("status: %+v, %v", s, err)
	}
}

func TestStatusAt(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.expect(&lockdv1.StatusRequest{}, &lockdv1.StatusResponse{Node: "n2"})
		other, err := b.statusAt(t.Context(), "b:1", "b:1")
		require.NoError(t, err)
		assert.Equal(t, admin.Status{Node: "n2"}, other)
		s.fail(backend.ErrForbidden)
		_, err = b.statusAt(t.Context(), "b:1", "b:1")
		assert.ErrorIs(t, err, backend.ErrForbidden)
	})
}
