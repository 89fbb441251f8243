package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/abspath"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/overview"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/web"
)

// A Server is a node and the protocols on its port. Only Open creates a valid Server. All methods
// are safe for concurrent use.
type Server struct {
	log        *slog.Logger
	audit      *access.Audit // nil until it has been opened
	authorizer *access.Authorizer
	port       *transport.Port
	ownsPort   bool
	inFleet    bool
	node       *cluster.Node
	host       host.Host
	monitor    *diagnose.Monitor
	handler    http.Handler
	running    sync.WaitGroup // the calls of host.Server.Serve

	mirror atomic.Pointer[func() ([]admin.MirrorTrouble, error)] // set once a mirror has started

	clientOptions lockapi.Options
	clientOnce    sync.Once       // guards client
	client        *lockapi.Client // a closed one until Client is called

	aborted  context.Context // canceled by Abort, which cuts a Close short
	cancel   context.CancelFunc
	stopOnce sync.Once
	stopErr  error
}

// Open starts a node and serves it. It returns once the port accepts clients, whose requests wait
// until the node is healthy (see [cluster.Node.WaitHealthy]). For invalid fields, the error is a
// *cluster.ConfigError. On error, nothing is left running.
func Open(c Config) (*Server, error) {
	if err := c.prepare(); err != nil {
		return nil, err
	}
	s := &Server{log: logqueue.New(c.Node.Logger), inFleet: c.Node.Voters > 0}
	s.aborted, s.cancel = context.WithCancel(context.Background())
	steps := []func(*Config) error{s.openAuthorizer, s.openNode, s.checkClient, s.openHost, s.startProtocols}
	for _, step := range steps {
		if err := step(&c); err != nil {
			return nil, errors.Join(err, s.Abort())
		}
	}
	return s, nil
}

// Client returns the program's own client, which is the same on every call. It calls the node
// directly, so no policy applies to it, and it loses its locks if the node fails. It has no session
// until it needs one. Close the server, which closes the client too.
func (s *Server) Client() *lockapi.Client {
	s.clientOnce.Do(func() {
		s.client, _ = lockapi.New(s.node.Backend(), s.clientOptions) // see checkClient
	})
	return s.client
}

// Ready is what /readyz reports. For a fixed member, it equals Health, so it suits a load balancer
// for lockd's port. Do not use it for the application's probe, unlike a fleet's Ready: quorum loss
// would take every instance out of service.
func (s *Server) Ready() error { return s.node.Ready() }

// Health returns nil if locks can be granted through this node, and otherwise says what it is
// waiting for. Do not restart a process because of it: that only widens an outage.
func (s *Server) Health() error { return s.node.Health() }

// Done returns a channel that is closed when the node has been closed or has failed, for example
// because of its disk. A failed server must still be closed.
func (s *Server) Done() <-chan struct{} { return s.node.Done() }

// Err returns why the node has failed, or nil: see [cluster.Node.Err].
func (s *Server) Err() error { return s.node.Err() }

// Admin returns the node's status, metrics and operator actions. Package admin is not stable.
func (s *Server) Admin() admin.Node { return s.node.Admin() }

// Node returns the layer below, as for a second client. Close the server, not the node.
func (s *Server) Node() *cluster.Node { return s.node }

// Addr returns the address on which the server listens.
func (s *Server) Addr() net.Addr { return s.port.Addr() }

func (s *Server) openAuthorizer(c *Config) (err error) {
	if err := abspath.Resolve(&c.PolicyFile, &c.AuditFile); err != nil {
		return err
	}
	logger := s.log
	if c.AuditFile == "" && c.AuditWriter == nil {
		// The records bypass the node's queue, where many denials would displace its own lines.
		logger = cmp.Or(c.Node.Logger, slog.Default())
	}
	if s.audit, err = access.OpenAudit(cmp.Or(c.AuditFile, auditToWriter), c.AuditWriter, logger); err != nil {
		return fieldError("AuditFile", err)
	}
	s.authorizer, err = access.Open(access.Options{Policy: c.PolicyFile, Audit: s.audit, Logger: s.log})
	if err != nil {
		return fieldError("PolicyFile", err)
	}
	return nil
}

func (s *Server) openNode(c *Config) (err error) {
	s.port = c.Node.Wiring.Port
	if s.port == nil {
		options := transport.Options{Logger: s.log, Credentials: c.Node.Credentials, Network: c.Node.Wiring.Network}
		s.port, err = transport.Listen(c.Node.Listen, options)
		if err != nil {
			return err
		}
		s.ownsPort = true
	}
	if isExposed(s.port) && !c.Insecure {
		return fieldError("Key", errors.New("required off loopback: or use Node.Credentials, or set Insecure for plaintext"))
	}
	if c.Node.Logger != nil {
		c.Node.Logger = s.log // one queue keeps the lines in order
	}
	c.Node.Wiring.Port = s.port
	c.Node.Wiring.Policy = func() (string, error) { return s.authorizer.PolicyHash(), s.authorizer.Failure() }
	c.Node.Wiring.Mirror = func() ([]admin.MirrorTrouble, error) {
		if report := s.mirror.Load(); report != nil {
			return (*report)()
		}
		return nil, nil
	}
	s.node, err = cluster.Open(c.Node)
	return err
}

// checkClient tries Config.Client, so that Server.Client cannot fail. It keeps no open client,
// which would log every outage even in a program that takes no locks.
func (s *Server) checkClient(c *Config) (err error) {
	s.clientOptions = c.Client
	s.clientOptions.Logger = cmp.Or(c.Client.Logger, c.Node.Logger)
	c.Client.Logger = slog.New(slog.DiscardHandler)
	if s.client, err = lockapi.New(s.node.Backend(), c.Client); err != nil {
		return fieldError("Client", err)
	}
	if err := s.client.Close(context.Background()); err != nil {
		return err
	}
	wait := max(c.Node.BootstrapWait, lockapi.DefaultTTL)
	if why := backend.Forgets(s.node.Serving()); why != "" && c.Client.TTL > wait {
		return fieldError("BootstrapWait", fmt.Errorf("must be at least Client.TTL, %v, because %s", c.Client.TTL, why))
	}
	return nil
}

// openHost starts what the protocols share.
func (s *Server) openHost(c *Config) error {
	node := s.node.Serving()
	fleet := ""
	if c.Node.Voters > 0 {
		fleet = service.FleetLabel(c.Name)
	}
	svc, err := service.New(node, service.Options{
		Logger: s.log, Authorizer: s.authorizer, Panics: s.port.Panics(), Usage: s.port.Usage(), Clock: c.Node.Wiring.Clock,
		Fleet: fleet, Node: serving.FuncsOf(node),
	})
	if err != nil {
		return err
	}
	polled := diagnose.Node{
		Status: node.Status, Health: node.MembersHealth, Examine: node.ExamineMembers, Look: node.Look,
		Jobs: svc.Jobs.Problems, Unserved: node.History().Unserved,
	}
	s.monitor = diagnose.NewMonitor(polled, s.port.Panics())
	s.host = host.Host{
		Node: node, Service: svc, Logger: s.log, Metrics: metricsHandler(s.counts),
		Overview: overview.Node{
			Follow:  func(after api.Index) (overview.Changes, error) { return node.Follow(after) },
			Look:    node.LookAtCopy,
			Past:    node.Past,
			History: node.History(),
			Status:  node.Status,
			Survey:  s.monitor.Survey,
			Examine: s.monitor.Examine,

			Confirmation: node.Confirmation,
		},
	}
	if c.Node.Voters > 0 {
		dial := s.port.Names().Dialer(s.port.Network().Dial)
		s.host.Relay = &host.Relay{Members: s.membersOfSpare, Dial: dial, Credentials: s.port.Credentials()}
	}
	return nil
}

// membersOfSpare implements host.Relay.Members.
func (s *Server) membersOfSpare(ctx context.Context) (addresses []string) {
	status, _ := s.host.Node.Status(ctx) // never fails
	if !status.Fleet.Spare {
		return nil
	}
	for _, n := range status.Nodes {
		switch n.ID {
		case status.Node: // it is about to get the log
		case status.Leader:
			addresses = slices.Insert(addresses, 0, n.Address)
		default:
			addresses = append(addresses, n.Address)
		}
	}
	return addresses
}

// startProtocols serves no client until every protocol has started.
func (s *Server) startProtocols(c *Config) error {
	for _, p := range c.Protocols {
		e, err := p.Start(s.port, &s.host)
		if err != nil {
			return err
		}
		s.host.Extensions = append(s.host.Extensions, e)
		if e.Mirror != nil {
			s.mirror.Store(&e.Mirror)
		}
	}
	s.port.Decline(transport.RESP, "-LOCKD "+host.NoRedis+"\r\n")
	names := append(hosts(c.Node, s.port), c.Hosts...)
	pages, err := web.New(&s.host, web.Options{Hosts: names, ExternalURLs: c.ExternalURLs})
	if err != nil {
		return err
	}
	s.handler = pages.ReadOnly(c.PublicHandler)
	calls := rpc.New(&s.host, rpc.Options{Register: c.RegisterGRPC})
	// These drain first, because their clients move to another node when they are asked to.
	s.host.Extensions = slices.Insert(s.host.Extensions, 0,
		host.Extension{Server: calls, Listener: s.port.Listener(transport.GRPC)},
		host.Extension{Server: pages, Listener: s.port.Listener(transport.HTTP)},
	)
	for _, e := range s.host.Extensions {
		if e.Server == nil {
			continue
		}
		s.running.Go(func() {
			if err := e.Server.Serve(e.Listener); err != nil && !errors.Is(err, net.ErrClosed) {
				s.log.Error("stopped serving", "error", err)
			}
		})
	}
	return nil
}
