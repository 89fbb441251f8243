package rpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain/calls"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/jobs"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// Options configures a node's gRPC server. The zero value is valid.
type Options struct {
	// Register is server.Config.RegisterGRPC.
	Register func(grpc.ServiceRegistrar)
}

// A Server serves lockd.v1 and gRPC's health and reflection services. Package cluster/server
// creates and runs it.
type Server struct {
	service *service.Service
	log     *slog.Logger
	grpc    *grpc.Server
	codec   encoding.CodecV2
	health  *health.Server
	ctx     context.Context
	cancel  context.CancelFunc
	work    sync.WaitGroup // the server's goroutines, excluding gRPC's

	mu       sync.Mutex // guards the fields below; locked before a stream's mu
	hello    *lockdv1.Hello
	changed  <-chan struct{} // closed when hello's leader is stale; nil if changes are not reported
	draining bool
	watching bool // watchLeader's goroutine is running
	streams  map[*stream]struct{}
	drained  chan struct{} // closed when the server is draining and the last stream has ended
}

// A lockdServer implements the service lockd.v1.Lockd.
type lockdServer struct {
	lockdv1.UnimplementedLockdServer
	*Server
}

// New returns a server, for package cluster/server. Call Serve to start it.
func New(h *host.Host, o Options) *Server {
	svc := h.Service
	s := &Server{
		service: svc, log: logqueue.New(h.Logger), health: health.NewServer(),
		codec: wire.Codec(), hello: &lockdv1.Hello{}, streams: make(map[*stream]struct{}), drained: make(chan struct{}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.grpc = grpc.NewServer(
		grpc.Creds(portCredentials{svc.Authorizer}),
		grpc.ForceServerCodecV2(s.codec),
		grpc.MaxRecvMsgSize(wire.FrameSizeMax),
		grpc.MaxConcurrentStreams(callsPerConnectionMax),
		grpc.MaxHeaderListSize(headerSizeMax),
		grpc.InitialWindowSize(windowSize),
		grpc.InitialConnWindowSize(windowSize),
		grpc.ReadBufferSize(readBufferSize),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveAfter, Timeout: keepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingIntervalMin, PermitWithoutStream: true}),
		grpc.WaitForHandlers(true),
		grpc.NumStreamWorkers(workers),
		grpc.UnknownServiceHandler(refuseUnknown),
	)
	to := &calls.Server{Server: s.grpc, Panics: svc.Panics, Begin: s.begin}
	gated := access.Gated(lockdv1.Lockd_ServiceDesc, s.allow)
	to.RegisterService(&gated, &lockdServer{Server: s})
	grpc_health_v1.RegisterHealthServer(to, s.health)
	for _, e := range h.Extensions {
		if e.Register != nil {
			e.Register(to)
		}
	}
	if o.Register != nil {
		o.Register(to)
	}
	reflection.Register(to)
	return s
}

// refuseUnknown fails a call of a service that is not registered.
func refuseUnknown(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	switch pkg, _, _ := strings.Cut(method, "."); pkg {
	case "/etcdserverpb", "/v3lockpb", "/v3electionpb":
		return status.Error(codes.Unimplemented, "lockd: "+host.NoEtcd)
	default:
		return status.Errorf(codes.Unimplemented, "unknown method %.200q", method)
	}
}

// Serve accepts connections from l until the server is stopped, and then returns nil. It returns an
// error if l fails, and always closes l. It may be called for several listeners.
func (s *Server) Serve(l net.Listener) error {
	s.refreshStatus(s.ctx)
	s.watchLeader()
	if err := s.grpc.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("rpc: serving %v: %w", l.Addr(), err)
	}
	return nil
}

// Shutdown rejects new streams, asks clients to move to another node, and waits until all streams
// have ended or ctx ends. Either way it then closes the server. It returns ctx.Err() if ctx ended
// first.
func (s *Server) Shutdown(ctx context.Context) error {
	s.health.Shutdown()
	s.mu.Lock()
	if !s.draining {
		s.draining = true
		h := proto.CloneOf(s.hello)
		h.Draining = true
		s.broadcast(h)
		s.checkDrained()
	}
	s.mu.Unlock()
	defer s.Close()
	select {
	case <-s.drained:
		return nil
	case <-ctx.Done():
		s.mu.Lock()
		defer s.mu.Unlock()
		s.log.Info("rpc: clients are still connected at shutdown", "streams", len(s.streams))
		return ctx.Err()
	}
}

// Close ends every stream and call immediately, and waits for the server's goroutines to exit.
func (s *Server) Close() {
	s.health.Shutdown()
	s.mu.Lock()
	s.cancel() // watchLeader starts no goroutine after this
	s.mu.Unlock()
	s.grpc.Stop()
	s.work.Wait()
}

// Inspect implements lockdv1.LockdServer.
func (s *lockdServer) Inspect(ctx context.Context, r *lockdv1.InspectRequest) (*lockdv1.InspectResponse, error) {
	q := wire.QueryOf(r)
	q.Brief = !q.Jobs && wire.HasHint(ctx, wire.BriefKey)
	q.Chain = q.Brief && wire.HasHint(ctx, wire.ChainKey)
	v, err := s.service.Inspect(ctx, q)
	if err != nil {
		return nil, wire.StatusError(err)
	}
	if q.Jobs {
		jobs.Redact(s.service.Authorizer.CallerOf(ctx), v.Jobs)
		return wire.JobsResponse(q, v), nil
	}
	s.service.Authorizer.CallerOf(ctx).RedactLocks(v.Locks)
	return wire.ViewResponse(v), nil
}

// Status implements lockdv1.LockdServer.
func (s *lockdServer) Status(ctx context.Context, _ *lockdv1.StatusRequest) (*lockdv1.StatusResponse, error) {
	now, err := s.service.Status(ctx)
	if err != nil {
		return nil, wire.StatusError(err)
	}
	return wire.StatusResponse(now), nil
}

// Stream implements lockdv1.LockdServer.
func (s *lockdServer) Stream(rpc grpc.BidiStreamingServer[lockdv1.ClientFrame, lockdv1.ServerFrame]) error {
	if err := s.exchangeFormats(rpc); err != nil {
		return err
	}
	s.refreshForStream(rpc.Context())
	st, err := s.add(rpc)
	if err != nil {
		return err
	}
	defer s.remove(st)
	return st.run()
}

// add admits a stream. It requires no rights, because a client that has lost its rights may still
// release its locks.
func (s *Server) add(rpc grpc.ServerStream) (*stream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		return nil, status.Error(codes.Unavailable, "the node is shutting down")
	}
	st := newStream(s, rpc)
	st.out.Hello(s.hello)
	s.streams[st] = struct{}{}
	return st, nil
}

func (s *Server) remove(st *stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.streams, st)
	s.checkDrained()
}

// checkDrained closes s.drained once the server is draining and has no streams.
func (s *Server) checkDrained() {
	if s.draining && len(s.streams) == 0 {
		select {
		case <-s.drained:
		default:
			close(s.drained)
		}
	}
}
