package etcd

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// protocol identifies this protocol in logs.
const protocol = "etcd"

// A Node provides access to the keyspace. *cluster.Node implements it.
type Node interface {
	// ReadKeyspace returns a snapshot that includes everything acknowledged before the call or, if
	// stale is set, the node's local state.
	ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error)
	// KeyspaceRevision returns the latest revision in the node's local state.
	KeyspaceRevision() keyspace.Revision
	// KeyspaceGaps returns the ranges of revisions that the local state has skipped, and a channel
	// that is closed when they change.
	KeyspaceGaps() ([]fsm.Gap, <-chan struct{})
	// NoneCreatedUntil reports whether no key in i was created at or before revision last. If so,
	// it also returns the latest revision and the number of keys in i. It reads only local state,
	// so false can also mean that the node is behind or that there are too many keys.
	NoneCreatedUntil(last keyspace.Revision, i keyspace.Interval) (now keyspace.Revision, count int64, none bool)
	// KeyspaceEvents waits for changes at or after revision from, and appends them to dst, never
	// splitting a revision. It does not wait if ctx is already done. It returns
	// keyspace.ErrCompacted if some changes are no longer retained, and backend.ErrClosed after the
	// last change of a stopped node.
	KeyspaceEvents(ctx context.Context, from keyspace.Revision, dst []*keyspace.Event) ([]*keyspace.Event, error)
}

// Options configures a Server. The zero value is valid.
type Options struct {
	// Logger receives server errors. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// A Server serves etcd's API with a service.Service.
type Server struct {
	unserved
	service *service.Service
	node    Node
	feed    *feed
	logger  *slog.Logger

	callers      callers
	renewals     renewals
	largeReads   largeReads
	origin       atomic.Pointer[origin]
	startTimeout time.Duration // watchStartTimeout, or longer in tests
}

// Watches returns the number of open watches.
func (s *Server) Watches() int {
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()
	return s.feed.count
}

// New returns a server. The caller retains ownership of the service and the node.
func New(svc *service.Service, node Node, o Options) *Server {
	s := &Server{
		service: svc, node: node, feed: newFeed(node), logger: logqueue.New(o.Logger), startTimeout: watchStartTimeout,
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

// unserved supplies the etcd methods that Server does not implement. They are absent from
// access.Needs, so allow rejects them.
type unserved struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedWatchServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedAuthServer
	v3lockpb.UnimplementedLockServer
	v3electionpb.UnimplementedElectionServer
}

// Register adds the services to a gRPC server.
func (s *Server) Register(to grpc.ServiceRegistrar) {
	for _, service := range []grpc.ServiceDesc{
		pb.KV_ServiceDesc, pb.Lease_ServiceDesc, pb.Watch_ServiceDesc, pb.Cluster_ServiceDesc, pb.Maintenance_ServiceDesc,
		pb.Auth_ServiceDesc, v3lockpb.Lock_ServiceDesc, v3electionpb.Election_ServiceDesc,
	} {
		guarded := access.Guarded(service, s.allow)
		to.RegisterService(&guarded, s)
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
func (s *Server) Close(ctx context.Context) {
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
