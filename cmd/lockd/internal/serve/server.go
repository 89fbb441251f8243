package serve

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/internal/serving/advice"
	"github.com/lockd-io/lockd/internal/serving/diagnose"
	"github.com/lockd-io/lockd/internal/serving/mirror"
	"github.com/lockd-io/lockd/internal/serving/overview"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/web"
)

// drainTimeout is how long a stopping server waits for its clients to move to other nodes. Running
// clients move immediately.
const drainTimeout = 5 * time.Second

// A protocolServer serves one protocol on the port.
type protocolServer interface {
	// Serve accepts connections until Shutdown, and then returns nil.
	Serve(net.Listener) error
	// Shutdown drains connections, and closes those that remain when ctx ends.
	Shutdown(context.Context) error
}

// A server is one node and the protocols served on its port.
type server struct {
	port      *transport.Port
	node      *cluster.Node
	service   *service.Service
	protocols []protocolServer
	etcd      *etcd.Server
	gateway   *etcd.Gateway
	redis     *resp.Server
	advisor   *advice.Advisor
	monitor   *diagnose.Monitor
	mirror    atomic.Pointer[mirror.Mirror] // nil without --mirror
	log       *slog.Logger
}

// clientOptions say which clients a server admits.
type clientOptions struct {
	guard        *access.Guard                    // nil allows everything
	password     func(user, password string) bool // nil lets Redis clients in without one
	externalURLs []string                         // see web.Options
}

// startServer starts a node and serves it on port, which it then owns. On error, nothing is left
// running. c.Logger must already name the node.
func startServer(port *transport.Port, c cluster.Config, o clientOptions) (*server, error) {
	s := &server{port: port, log: c.Logger}
	c.Port = port
	if o.guard != nil {
		c.Policy = func() (string, error) { return o.guard.PolicyHash(), o.guard.Failure() }
	}
	var err error
	if s.node, err = cluster.Open(c); err != nil {
		return nil, errors.Join(err, port.Close())
	}
	if s.service, err = service.New(s.node, service.Options{
		Logger: s.log, Guard: o.guard, Panics: port.Panics(), Usage: port.Usage(),
	}); err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.etcd = etcd.New(s.service, s.node, etcd.Options{Logger: s.log})
	if s.gateway, err = etcd.NewGateway(s.etcd); err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.advisor = advice.New(advice.Node{Follow: s.node.Follow, Look: s.node.Look})
	s.monitor = diagnose.NewMonitor(diagnose.Node{Status: s.node.Status, Health: s.node.Health}, s.advisor, port.Panics())
	http, err := web.New(s.service, web.Options{
		Logger: s.log, Metrics: metricsHandler(s.counts), SubHandler: s.gateway, Advice: s.advisor,
		Hosts: hosts(c), ExternalURLs: o.externalURLs,
		Overview: overview.Node{
			Follow: func(after fsm.Index) (overview.Changes, error) { return s.node.Follow(after) }, Look: s.node.Look,
			Status: s.node.Status, Survey: s.monitor.Survey,
		},
	})
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.serve(transport.GRPC, rpc.New(s.service, rpc.Options{Logger: s.log, Register: s.etcd.Register}))
	s.serve(transport.HTTP, http)
	s.redis = resp.New(s.service, resp.Options{
		Logger: s.log, Authenticate: o.password, StartWorker: resp.StartWorker,
		Follow: func() (resp.Changes, error) { return s.node.Follow(0) },
	})
	s.serve(transport.RESP, s.redis)
	return s, nil
}

func (s *server) counts(ctx context.Context) counts {
	c := counts{Metrics: s.node.Metrics(), Port: s.port.Stats(), Watches: s.etcd.Watches(), Scripts: s.redis.Scripts()}
	// An unresponsive member must not delay a scrape, which then gets the previous poll.
	c.Findings = diagnose.Counts(s.monitor.Survey(5*time.Second, 250*time.Millisecond).Findings())
	c.Jobs = s.service.JobMetrics(ctx, access.From(ctx))
	if m := s.mirror.Load(); m != nil {
		c.Mirror = m.Metrics()
	}
	if own := s.port.Credentials(); own != nil {
		c.Until = own.Until()
	}
	return c
}

// hosts returns the Host headers that browsers may use: the names in the node's addresses and
// in its certificate, such as a load balancer's. DNS rebinding cannot produce these.
func hosts(c cluster.Config) []string {
	var names []string
	for _, address := range []string{c.Advertise, c.Listen} {
		if host, _, err := net.SplitHostPort(address); err == nil && host != "" && net.ParseIP(host) == nil {
			names = append(names, host)
		}
	}
	if c.Credentials != nil {
		for _, name := range c.Credentials.Certificate().Leaf.DNSNames {
			if !strings.Contains(name, "*") {
				names = append(names, name)
			}
		}
	}
	return names
}

// serve starts serving a protocol on the port.
func (s *server) serve(p transport.Protocol, ps protocolServer) {
	s.protocols = append(s.protocols, ps)
	listener := s.port.Listener(p)
	go func() {
		if err := ps.Serve(listener); err != nil {
			s.log.Error("stopped serving", "protocol", p.Name, "error", err)
		}
	}()
}

func (s *server) address() string { return s.port.Addr().String() }

// stop transfers leadership, drains clients and stops the node, which remains a member.
func (s *server) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	if err := s.node.Transfer(ctx); err != nil {
		s.log.Warn("cannot transfer leadership: the other nodes will elect a leader", "error", err)
	}
	mirrored := make(chan error, 1)
	go func() { mirrored <- s.stopMirror() }() // an unresponsive Redis can delay it
	s.drain(ctx)
	err := <-mirrored
	_ = s.node.Stop(ctx) // close returns the same error
	return errors.Join(err, s.close())
}

// drain shuts down the client protocols. It first fails the waits in the service's own session,
// whose requests would otherwise never end.
func (s *server) drain(ctx context.Context) {
	if s.etcd != nil {
		s.etcd.Close(ctx)
	}
	if s.service != nil {
		if err := s.service.Close(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("locks of sessionless clients might stay held until they expire", "error", err)
		}
	}
	if s.gateway != nil {
		s.gateway.Close()
	}
	if s.advisor != nil {
		s.advisor.Close()
	}
	for _, p := range s.protocols {
		if err := p.Shutdown(ctx); err != nil && !errors.Is(err, context.Canceled) {
			s.log.Warn("some clients did not disconnect in time", "error", err)
		}
	}
	s.protocols = nil
}

// close stops the node immediately.
func (s *server) close() error {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	s.drain(now)
	return errors.Join(s.stopMirror(), s.node.Close(), s.port.Close())
}
