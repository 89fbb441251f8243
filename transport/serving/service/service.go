// Package service implements what all protocols on a node's port share: session access, event
// delivery, and load limits.
//
// A protocol translates its messages into calls to this package. There are two ways to lock:
//
//   - Clients with sessions use one [Conn] per connection, and prove ownership with their secrets.
//   - For clients without sessions, the service uses its own session, through the Agent.
//
// The package makes no locking decisions, never retries a command, and never logs a secret.
package service

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/agent"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/jobs"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Options configures a Service. The zero value is valid.
type Options struct {
	// Node is serving.FuncsOf the backend, or nil if the backend is not a node, as in the bridge.
	Node *serving.Funcs
	// Status returns this node's view of the cluster. It is called often and must not block. If
	// nil, Node's is used.
	Status func(context.Context) (admin.Status, error)
	// Authorizer checks rights. The caller still owns it. If nil, unencrypted clients may do
	// anything.
	Authorizer *access.Authorizer
	// Panics recovers from panics in connection handlers, and is normally the port's. If nil, the
	// service creates its own.
	Panics *contain.Panics
	// Usage tracks this node's client quotas, and is normally the port's. If nil, the service
	// creates its own.
	Usage *usage.Table
	// Logger receives the agent's log messages. If nil, nothing is logged.
	Logger *slog.Logger
	// Clock measures the agent's local lease. If nil, the system's does.
	Clock func() time.Duration
	// Fleet is the FleetLabel of the node's fleet, or empty if the cluster has fixed members.
	Fleet string
}

// A Service connects any number of protocols to one backend. All methods are safe for concurrent
// use.
type Service struct {
	// Agent acquires locks for clients that have no session.
	Agent *agent.Agent
	// Authorizer checks rights. Protocols must consult it before calling the methods that take no
	// Caller. A Conn consults it for each command.
	Authorizer *access.Authorizer
	// Jobs reads the backend's jobs.
	Jobs *jobs.Reader
	// Panics protects every goroutine that a protocol starts for a connection.
	Panics *contain.Panics
	// Usage counts the resources that a protocol holds for a client; see Begin.
	Usage *usage.Table
	// Fleet is Options.Fleet, which protocols send along with the cluster's ID.
	Fleet string

	backend   backend.Backend
	node      serving.Funcs          // Submit and Subscribe are never nil
	clusterID atomic.Pointer[string] // cached by CheckCluster; a node never changes its cluster

	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup // goroutines for backends without Submit or Subscribe
}

// agentLabel precedes the node ID in the label of the session that a node uses for sessionless
// clients.
const agentLabel = "node"

// New returns a service for a backend. The caller still owns the backend and must close it after
// the service.
func New(b backend.Backend, o Options) (*Service, error) {
	s := &Service{Authorizer: o.Authorizer, Panics: o.Panics, backend: b, Usage: o.Usage}
	if o.Node != nil {
		s.node = *o.Node
	}
	s.Jobs, s.Fleet = jobs.NewReader(b), o.Fleet
	if s.Panics == nil {
		s.Panics = contain.New(o.Logger)
	}
	if s.Usage == nil {
		s.Usage = usage.New()
	}
	if s.Authorizer == nil {
		var err error
		if s.Authorizer, err = access.Open(access.Options{}); err != nil {
			return nil, fmt.Errorf("service: %w", err)
		}
	}
	label := agentLabel
	if s.node.Status != nil {
		if now, err := s.node.Status(context.Background()); err == nil {
			label += " " + now.Node
			label = label[:min(len(label), api.LabelSizeMax)]
		}
	}
	delegate, err := agent.New(session.WithClock(b, o.Clock), agent.Options{Label: label, Logger: o.Logger})
	if err != nil {
		return nil, fmt.Errorf("service: %w", err)
	}
	s.Agent = delegate
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if s.node.Submit == nil {
		s.node.Submit = s.submitBlocking
	}
	if s.node.Subscribe == nil {
		s.node.Subscribe = s.subscribeBlocking
	}
	if o.Status != nil {
		s.node.Status, s.node.LeaderChanges = o.Status, nil // which reports on the node's own status
	}
	return s, nil
}

// Close stops the agent and waits for the service's goroutines. Clients waiting through the agent
// get an unknown outcome, and held locks stay held. It returns the error from the agent's Close.
// Call it before the protocols' Shutdown, which would otherwise wait for those clients.
func (s *Service) Close(ctx context.Context) error {
	err := s.Agent.Close(ctx)
	s.cancel()
	s.work.Wait()
	return err
}

// Forgets returns what clients need to refuse a value that would be lost: see backend.Forgetter.
func (s *Service) Forgets() string { return backend.Forgets(s.backend) }

// CheckKept is backend.CheckKept, for a client that cannot check by itself.
func (s *Service) CheckKept(value, option string) error {
	return backend.CheckKept(s.backend, value, option)
}

// Inspect calls the backend's Inspect.
func (s *Service) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	return s.backend.Inspect(ctx, q)
}

// Status returns this node's view of the cluster. It returns ErrUnsupported if the backend is not a
// cluster.
func (s *Service) Status(ctx context.Context) (admin.Status, error) {
	if s.node.Status == nil {
		return admin.Status{}, fmt.Errorf("%w: this backend is not a cluster", backend.ErrUnsupported)
	}
	return s.node.Status(ctx)
}

// Operator returns the backend as an Operator. It returns ErrUnsupported if the backend is not a
// cluster.
func (s *Service) Operator() (admin.Operator, error) {
	if s.node.Operator == nil {
		return nil, fmt.Errorf("%w: this backend is not a cluster", backend.ErrUnsupported)
	}
	return s.node.Operator, nil
}

// LeaderChanges returns a channel that is closed when the leader changes. Get the channel before
// the status to avoid missing a change. It is nil if the backend does not report changes; poll
// Status instead.
func (s *Service) LeaderChanges() <-chan struct{} {
	if s.node.LeaderChanges == nil {
		return nil
	}
	return s.node.LeaderChanges()
}

// Health returns nil if the node can accept commands, or an error that says what it is waiting for.
func (s *Service) Health() error {
	if s.node.Health == nil {
		return nil
	}
	return s.node.Health()
}

// Ready is what a readiness probe gets. It differs from Health only in a fleet, where it paces
// deployments.
func (s *Service) Ready() error {
	if s.node.Ready != nil {
		return s.node.Ready()
	}
	return s.Health()
}

// A request is a short request's context.
type request struct {
	context.Context
	arrived   time.Time
	endsHolds atomic.Bool // see SetEndsHolds
	expires   api.Instant

	mu      sync.Mutex       // guards the fields below; a gateway's request can outlive its client
	gate    *usage.Semaphore // that Run has entered; nil after Yield
	free    func()           // see UntilReplied
	replied bool
}

type requestKey struct{}

// requestOf returns ctx's request, or nil.
func requestOf(ctx context.Context) *request {
	r, _ := ctx.Value(requestKey{}).(*request)
	return r
}

// Arrived returns a context for a request that has just been read and may have to wait before it
// runs. Call replied once the reply is encoded.
func (s *Service) Arrived(ctx context.Context) (with context.Context, replied func()) {
	r := &request{Context: ctx, arrived: time.Now(), expires: s.Expiry(ctx), free: func() {}}
	return r, r.end
}

func (r *request) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replied = true
	r.free()
}

// Forward copies the request, if any, from one context to ctx. It is for a gateway that calls
// another server.
func Forward(ctx, from context.Context) context.Context {
	ctx = context.WithValue(ctx, caller.Key{}, from.Value(caller.Key{}))
	return context.WithValue(ctx, requestKey{}, from.Value(requestKey{}))
}

// UntilReplied arranges for free to be called once the request's reply is encoded, and immediately
// calls the function passed previously. If ctx has no request, or the client is no longer waiting,
// free is called immediately. free must be idempotent.
func UntilReplied(ctx context.Context, free func()) {
	r := requestOf(ctx)
	if r == nil {
		free()
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free()
	r.free = free
	if r.replied {
		free()
	}
}

// Expiry returns Command.Expires for a sessionless client's request, which arrived at the time
// recorded in ctx, or just now. A duplicate that is delayed because this node was paused or
// partitioned then has no effect. The result is 0 (never) if the backend is not a cluster.
func (s *Service) Expiry(ctx context.Context) api.Instant {
	if r := requestOf(ctx); r != nil {
		return r.expires
	}
	if s.node.Expiry == nil {
		return 0
	}
	return s.node.Expiry()
}

// Do calls the backend's Do. It does not retry: a node resends the command to each new leader until
// ctx ends.
func (s *Service) Do(ctx context.Context, c api.Command) (api.Result, error) {
	return s.backend.Do(ctx, c)
}

// Attach calls the backend's Attach.
func (s *Service) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	return s.backend.Attach(ctx, a)
}
