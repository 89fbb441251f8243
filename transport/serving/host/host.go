// Package host is the contract between package cluster/server and the protocols under transport,
// which must not import it.
package host

import (
	"context"
	"log/slog"
	"net"
	"net/http"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/overview"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A Host is what a protocol gets from the server that starts it. The protocol owns none of it.
type Host struct {
	Node    serving.Node
	Service *service.Service
	// Logger receives the protocol's errors. If it is nil, nothing is logged.
	Logger *slog.Logger

	// Metrics serves GET /metrics. If it is nil, the path does not exist.
	Metrics http.Handler
	// Overview backs GET /v1/overview, GET /v1/findings, ok-to-stop and the dashboard. If it is
	// zero, those paths do not exist.
	Overview overview.Node

	// Relay tells a node without a log where to send HTTP reads. It is nil if membership is manual.
	Relay *Relay

	// Extensions are the protocols that have started. gRPC and HTTP start last, and serve their
	// services and paths.
	Extensions []Extension
}

// A Relay leads from a node without a log to its cluster's members.
type Relay struct {
	// Members returns their addresses, the leader's first, or nil if the node has a log.
	Members func(context.Context) []string
	// Dial connects to one of them.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Credentials are the node's, or nil without TLS.
	Credentials *certs.Credentials
}

// An Extension is what a protocol adds to a server. Every field is optional.
type Extension struct {
	// Server serves the connections of Listener.
	Server   Server
	Listener net.Listener
	// Register adds services to the gRPC server.
	Register func(grpc.ServiceRegistrar)
	// Handler adds paths to the HTTP server.
	Handler SubHandler
	// Metrics returns a struct whose tags name metrics, like those of admin.Metrics, or else
	// a prometheus.Gatherer.
	Metrics func() any
	// Mirror returns the names that the Redis mirror cannot publish, and why it cannot use Redis,
	// or nil. It must not block.
	Mirror func() ([]admin.MirrorTrouble, error)

	// Interrupt ends the requests that need the service to clean up. It is called before the
	// service closes, and must return when ctx ends.
	Interrupt func(ctx context.Context)
	// Abort ends the requests that would delay the HTTP server's shutdown. It is called after the
	// service has closed.
	Abort func()
	// Close ends background work. It runs while clients are drained, and the node stops afterwards.
	Close func() error
}

// A Server serves one protocol's connections.
type Server interface {
	// Serve accepts connections until Shutdown, and then returns nil.
	Serve(net.Listener) error
	// Shutdown drains connections, and closes those that remain when ctx ends.
	Shutdown(context.Context) error
}

// A SubHandler serves another API on the same port. Its requests are subject to the same quotas and
// cross-origin checks as the others, but can have any Content-Type and have no timeout: a wait or a
// stream ends when the connection closes.
type SubHandler interface {
	http.Handler
	// Has reports whether the handler serves a path.
	Has(path string) bool
	// Waits reports whether a request to the path can block indefinitely.
	Waits(path string) bool
}

// These explain why a node turns away the clients of a protocol that it lacks. A fleet has neither,
// because its spares could not serve them.
const (
	NoRedis = "this node does not serve Redis clients: a fleet.Replica never does, " +
		"and server.Open needs resp.Protocol in Config.Protocols"
	NoEtcd = "this node does not serve etcd clients: a fleet.Replica never does, " +
		"and server.Open needs etcd.Protocol in Config.Protocols"
)
