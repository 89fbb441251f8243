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

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/service"
)

// protocol is the name of this package's connections in the log.
const protocol = "etcd"

// A Node has the keyspace; a cluster.Node is one.
type Node interface {
	// ReadKeyspace returns all keys, as of everything that was acknowledged before the call; if stale, as
	// the node knows them, without asking others.
	ReadKeyspace(ctx context.Context, stale bool) (*keyspace.View, error)
	// KeyspaceRevision returns the latest revision that the node knows, without asking others.
	KeyspaceRevision() keyspace.Revision
	// NoneCreatedUntil tells whether no key of an interval was made at or before a revision, and if so, how many
	// others there are, and the latest revision. It asks no others, so false may only mean that the node is behind, or that there are many keys.
	NoneCreatedUntil(last keyspace.Revision, i keyspace.Interval) (now keyspace.Revision, count int64, none bool)
	// KeyspaceEvents waits until there are changes at or after a revision, and appends them to dst, all or
	// none of each revision. If ctx has ended already, it does not wait. The error is keyspace.ErrCompacted
	// if some of them are no longer kept, and backend.ErrClosed after the last one if the node has stopped.
	KeyspaceEvents(ctx context.Context, from keyspace.Revision, dst []*keyspace.Event) ([]*keyspace.Event, error)
}

// Options of a Server. The zero value is valid.
type Options struct {
	// Logger receives errors of the server. nil logs nothing.
	Logger *slog.Logger
}

// A Server serves etcd's API with a service.Service.
type Server struct {
	unserved
	service *service.Service
	node    Node
	feed    *feed
	logger  *slog.Logger

	callers    callers
	renewals   renewals
	largeReads largeReads
	origin     atomic.Pointer[origin]
	patience   time.Duration // presentTimeout, or more in tests
}

// Watches is the number of open watches.
func (s *Server) Watches() int {
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()
	return s.feed.count
}

// New returns a server. The service and the node still belong to the caller.
func New(svc *service.Service, node Node, o Options) *Server {
	s := &Server{service: svc, node: node, feed: newFeed(node), logger: logqueue.New(o.Logger), patience: presentTimeout, largeReads: newLargeReads()}
	s.callers.init()
	s.feed.panics = svc.Panics
	s.renewals.run = func(ctx context.Context, r *keyspace.Request) (a *keyspace.Response, err error) {
		defer svc.Panics.Contain(protocol, func() { err = rpctypes.ErrGRPCStopped }) // it is for many clients
		return s.run(ctx, "", r, 0)
	}
	return s
}

// unserved has the methods of etcd that a Server does not have. access.Needs does not have them either, so that allow refuses them.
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

// callers are those for whom the server waits.
type callers struct {
	mu      sync.Mutex // guards the end of closing
	closing context.Context
	close   func()
	calls   sync.WaitGroup
}

func (c *callers) init() { c.closing, c.close = context.WithCancel(context.Background()) }

// begin returns a context that also ends when the server closes, which waits until done is called.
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

// Close ends the waits for locks and elections, and returns when their places are given up, or ctx ends. Call it
// before the service is closed, which is needed for that. Requests that do not wait are served as before.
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
