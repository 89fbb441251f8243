package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain/calls"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A gateway serves a server's API as JSON over HTTP/1, as etcd does: clients POST a request message
// to its path under /v3/. In responses, 64-bit numbers are strings, bytes are base64, and zero
// fields are omitted. A stream returns one {"result":...} per line.
type gateway struct {
	node    serving.Keyspace
	routes  *runtime.ServeMux
	conn    *grpc.ClientConn
	server  *grpc.Server  // serves the same services; streams need a real server
	serving chan struct{} // closed when the server has stopped
}

// pipeSize is the buffer size, per direction, of the connection from gateway to server.
const pipeSize = 64 << 10

// newGateway returns a gateway to s. The caller must close it.
func newGateway(s *server) (*gateway, error) {
	pipe := bufconn.Listen(pipeSize)
	conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return pipe.DialContext(ctx) }))
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	callers := &httpCallers{authorizer: s.service.Authorizer}
	routes := runtime.NewServeMux(
		runtime.WithMetadata(callers.metadata),
		runtime.WithMarshalerOption(runtime.MIMEWildcard, marshaler()),
		runtime.WithIncomingHeaderMatcher(noHeader),
		runtime.WithOutgoingHeaderMatcher(noHeader),
		runtime.WithDisableHTTPMethodOverride(),
	)
	for _, register := range []func(context.Context, *runtime.ServeMux, *grpc.ClientConn) error{
		gw.RegisterKVHandler, gw.RegisterLeaseHandler, gw.RegisterWatchHandler, gw.RegisterClusterHandler,
		gw.RegisterMaintenanceHandler, gw.RegisterAuthHandler, lockpb.RegisterLockHandler, lockpb.RegisterElectionHandler,
	} {
		if err := register(context.Background(), routes, conn); err != nil {
			return nil, errors.Join(fmt.Errorf("etcd: %w", err), conn.Close())
		}
	}
	g := &gateway{
		node: s.node, routes: routes, conn: conn,
		server: grpc.NewServer(grpc.WaitForHandlers(true), grpc.StatsHandler(callers)), serving: make(chan struct{}),
	}
	s.Register(&calls.Server{Server: g.server, Panics: s.service.Panics})
	go func() {
		defer close(g.serving)
		if err := g.server.Serve(pipe); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			s.logger.Error("etcd: JSON gateway stopped", "error", err)
		}
	}()
	return g, nil
}

// Close aborts all requests and waits for them to finish.
func (g *gateway) Close() {
	g.server.Stop() // first, so that callers get an error that makes them fail over
	_ = g.conn.Close()
	<-g.serving
}

// marshaler returns a marshaler configured like etcd's.
func marshaler() runtime.Marshaler {
	return &runtime.JSONPb{
		MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
		UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}
}

func noHeader(string) (string, bool) { return "", false }

// Has reports whether the gateway serves a path.
func (*gateway) Has(path string) bool {
	return strings.HasPrefix(canonical(path), "/v3/") || path == healthPath || path == versionPath
}

// Waits reports whether a request to a path can block indefinitely.
func (*gateway) Waits(path string) bool {
	switch canonical(path) {
	case "/v3/watch", "/v3/lock/lock", "/v3/election/campaign", "/v3/election/observe":
		return true
	default:
		return false
	}
}

// canonical rewrites a path of an older API version to /v3/.
func canonical(path string) string {
	for _, old := range []string{"/v3alpha/", "/v3beta/"} {
		if rest, is := strings.CutPrefix(path, old); is {
			return "/v3/" + rest
		}
	}
	return path
}

// ServeHTTP implements http.Handler. It reads the whole body, so the caller must limit its size.
// The request's context must carry the client for access.From.
func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case healthPath:
		g.health(w, r)
		return
	case versionPath:
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"etcdserver":%[1]q,"etcdcluster":%[1]q,"storage":%[1]q}`, apiVersion)
		return
	}
	url := *r.URL
	url.Path, url.RawPath = canonical(r.URL.Path), ""
	body, err := io.ReadAll(r.Body)
	if err == nil {
		body, err = checkStream(url.Path, body)
	}
	if err != nil {
		runtime.HTTPError(r.Context(), g.routes, marshaler(), w, r, status.Error(codes.InvalidArgument, err.Error()))
		return
	}
	inner := r.WithContext(r.Context())
	inner.URL, inner.Body = &url, io.NopCloser(bytes.NewReader(body))
	g.routes.ServeHTTP(w, inner)
}

// checkStream validates the requests in a streaming call's body, because the generated code does
// not respond to invalid ones.
func checkStream(path string, body []byte) ([]byte, error) {
	var message proto.Message
	switch path {
	case "/v3/watch":
		message = &pb.WatchRequest{}
	case "/v3/lease/keepalive":
		message = &pb.LeaseKeepAliveRequest{}
	default:
		return body, nil
	}
	if len(bytes.TrimSpace(body)) == 0 {
		body = []byte("{}")
	}
	d := marshaler().NewDecoder(bytes.NewReader(body))
	for {
		switch err := d.Decode(message); {
		case errors.Is(err, io.EOF):
			return body, nil
		case err != nil:
			return nil, err
		}
		if w, is := message.(*pb.WatchRequest); is && w.RequestUnion == nil {
			return nil, errors.New("a watch needs a create_request")
		}
	}
}

const (
	healthPath    = "/health"
	versionPath   = "/version" // Patroni and etcd3gw request it first
	healthTimeout = 5 * time.Second
)

// health reports the node's health by doing a linearizable read, as etcd does.
func (g *gateway) health(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	w.Header().Set("Content-Type", "application/json")
	if _, err := g.node.ReadKeyspace(ctx, false); err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"health":"false","reason":"RAFT NO LEADER"}`)
		return
	}
	_, _ = io.WriteString(w, `{"health":"true","reason":""}`)
}

// callerKey is the metadata key for a caller's ID. Only the gateway's own server reads it.
const callerKey = "lockd-caller"

// httpCallers passes an HTTP context's caller and request through the gateway's connection, which
// all clients share. A large response thus keeps its slot until it has been encoded as JSON.
type httpCallers struct {
	authorizer *access.Authorizer
	last       atomic.Int64
	waiting    sync.Map // caller ID to context.Context
}

// metadata returns the metadata for a request: an ID that stands for the caller until the request
// ends.
func (h *httpCallers) metadata(_ context.Context, r *http.Request) metadata.MD {
	number := strconv.FormatInt(h.last.Add(1), 10)
	h.waiting.Store(number, r.Context())
	context.AfterFunc(r.Context(), func() { h.waiting.Delete(number) })
	return metadata.Pairs(callerKey, number)
}

// TagRPC implements stats.Handler. It restores the caller on the server side. A caller that has
// disconnected meanwhile has no rights.
func (h *httpCallers) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	for _, number := range metadata.ValueFromIncomingContext(ctx, callerKey) {
		if from, ok := h.waiting.Load(number); ok {
			from := from.(context.Context)
			return service.Forward(access.From(from).Context(ctx), from)
		}
	}
	return h.authorizer.Anonymous("etcd").Context(ctx)
}

// HandleRPC implements stats.Handler.
func (*httpCallers) HandleRPC(context.Context, stats.RPCStats) {}

// TagConn implements stats.Handler.
func (*httpCallers) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn implements stats.Handler.
func (*httpCallers) HandleConn(context.Context, stats.ConnStats) {}
