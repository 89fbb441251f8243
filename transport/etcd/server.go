package etcd

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// protocol identifies this protocol in logs.
const protocol = "etcd"

// A server serves etcd's API with a service.Service.
type server struct {
	unserved
	service *service.Service
	node    serving.Keyspace
	feed    *feed
	logger  *slog.Logger

	callers      callers
	renewals     renewals
	largeReads   largeReads
	origin       atomic.Pointer[origin]
	startTimeout time.Duration // watchStartTimeout, or longer in tests
}

// Watches returns the number of open watches.
func (s *server) Watches() int {
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()
	return s.feed.count
}

// newServer returns a server. The caller retains ownership of the service and the node.
func newServer(svc *service.Service, node serving.Keyspace, logger *slog.Logger) *server {
	s := &server{
		service: svc, node: node, feed: newFeed(node), logger: logqueue.New(logger), startTimeout: watchStartTimeout,
		largeReads: newLargeReads(),
	}
	s.callers.init()
	s.feed.panics = svc.Panics
	s.renewals.run = func(ctx context.Context, r *keyspace.Request) (a *keyspace.Response, err error) {
		defer svc.Panics.Contain(protocol, func() { err = rpctypes.ErrGRPCStopped }) // a batch serves many clients
		return s.run(ctx, "", r, 0)
	}
	return s
}

// unserved supplies the etcd methods that server does not implement. They are absent from
// access.Needs, so allow rejects them.
type unserved struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedWatchServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedAuthServer
	lockpb.UnimplementedLockServer
	lockpb.UnimplementedElectionServer
}

// Register adds the services to a gRPC server.
func (s *server) Register(to grpc.ServiceRegistrar) {
	for _, service := range []grpc.ServiceDesc{
		pb.KV_ServiceDesc, pb.Lease_ServiceDesc, pb.Watch_ServiceDesc, pb.Cluster_ServiceDesc, pb.Maintenance_ServiceDesc,
		pb.Auth_ServiceDesc, lockpb.Lock_ServiceDesc, lockpb.Election_ServiceDesc,
	} {
		gated := access.Gated(service, s.allow)
		to.RegisterService(&gated, s)
	}
}

// callers tracks the calls that are blocked in the server.
type callers struct {
	mu      sync.Mutex // orders begin against close
	closing context.Context
	close   func()
	calls   sync.WaitGroup
}

func (c *callers) init() { c.closing, c.close = context.WithCancel(context.Background()) }

// begin registers a call and returns a context that is also canceled by Close. Close waits until
// done is called.
func (c *callers) begin(ctx context.Context) (waiting context.Context, done func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing.Err() != nil {
		return nil, nil, rpctypes.ErrGRPCStopped
	}
	c.calls.Add(1)
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(c.closing, func() { cancel(backend.ErrClosed) })
	return ctx, func() {
		stop()
		cancel(nil)
		c.calls.Done()
	}, nil
}

// Close aborts pending lock and election calls, and returns once their queue entries are removed or
// ctx is done. Call it before closing the service, which the removal needs. Non-blocking requests
// are still served.
func (s *server) Close(ctx context.Context) {
	s.callers.mu.Lock()
	s.callers.close()
	s.callers.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.callers.calls.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
