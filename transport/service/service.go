// Package service contains what all protocols on a node's port have in common: which sessions a
// connection may use, the delivery of events, and limits on load.
//
//	s, err := service.New(node, service.Options{})
//	...
//	go rpc.New(s, rpc.Options{}).Serve(port.Listener(transport.GRPC))
//	defer s.Close(ctx)
//
// A protocol translates its messages to calls of this package. There are two ways to lock:
//
//   - Clients that have sessions, and prove it with their secrets, use a [Conn] for each
//     connection.
//   - For clients without sessions, the service uses its own session, through the Agent.
//
// The package does not decide about locks, and never writes a secret to a log.
package service

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/agent"
	"github.com/lockd-io/lockd/transport/contain"
	"github.com/lockd-io/lockd/transport/usage"
)

// Options of a Service. The zero value is valid.
type Options struct {
	// Status returns the state of the cluster as this node knows it. It is called often and must
	// not block. If it is nil, the backend's Status method is used, if it has one.
	Status func(context.Context) (admin.Status, error)
	// Guard decides what clients may do. It still belongs to the caller. If it is nil, clients without encryption
	// may do everything.
	Guard *access.Guard
	// Panics contains the panics of code that serves connections: those of the port. If it is nil,
	// the service has its own.
	Panics *contain.Panics
	// Usage has the quotas of clients at this node: those of the port. If it is nil, the service has its own.
	Usage *usage.Table
	// Logger receives the agent's log messages. nil logs nothing.
	Logger *slog.Logger
}

// A Service connects any number of protocols to one backend. All methods are safe for concurrent
// use.
type Service struct {
	// Agent acquires locks for clients that have no session.
	Agent *agent.Agent
	// Guard decides what clients may do. Protocols ask it before they use the other methods, which do not. A Conn
	// asks it for each command.
	Guard *access.Guard
	// Panics is for every goroutine that a protocol starts for a connection.
	Panics *contain.Panics
	// Usage counts what a protocol keeps for a client: see Begin.
	Usage *usage.Table

	backend       backend.Backend
	submit        func(fsm.Command, func(fsm.Key, fsm.Result, error))
	subscribe     func(backend.Attachment, func(*fsm.Outcome) bool, func(error)) (cancel func())
	status        func(context.Context) (admin.Status, error)
	leaderChanges func() <-chan struct{}
	ready         func() error
	expiry        func() fsm.Instant

	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup // goroutines for backends without Submit or Subscribe
}

// Optional methods of a backend. A cluster.Node has all of them.
type (
	// A submitter runs a command without a waiting goroutine. It calls answer once, from any
	// goroutine, perhaps before Submit returns.
	submitter interface {
		Submit(c fsm.Command, answer func(fsm.Key, fsm.Result, error))
	}
	// A subscriber attaches to a session without a waiting goroutine. It calls answer once. If the
	// attach succeeds, it calls tell for each event, one at a time, until cancel is called or the
	// session ends.
	subscriber interface {
		Subscribe(a backend.Attachment, tell func(*fsm.Outcome) bool, answer func(error)) (cancel func())
	}
	statuser interface {
		Status(context.Context) (admin.Status, error)
	}
	// A leaderWatcher returns a channel that is closed when the leader changes. To miss no change,
	// get the channel first and then the status.
	leaderWatcher interface{ LeaderChanges() <-chan struct{} }
	readier       interface{ Ready() error }
	// An expirer knows when requests that have just arrived become too old: see cluster.Node.
	expirer interface{ Expiry() fsm.Instant }
)

// agentLabel begins the label of the session in which a node waits for clients without one, before the node's ID.
const agentLabel = "node"

// New returns a service for a backend. The backend still belongs to the caller, who must close it
// after the service.
func New(b backend.Backend, o Options) (*Service, error) {
	s := &Service{Guard: o.Guard, Panics: o.Panics, backend: b, Usage: o.Usage, status: o.Status}
	if s.Panics == nil {
		s.Panics = contain.New(o.Logger)
	}
	if s.Usage == nil {
		s.Usage = usage.New()
	}
	if s.Guard == nil {
		var err error
		if s.Guard, err = access.Open(access.Options{}); err != nil {
			return nil, fmt.Errorf("service: %w", err)
		}
	}
	label := agentLabel
	if own, ok := b.(statuser); ok {
		if now, err := own.Status(context.Background()); err == nil {
			label += " " + now.Node
			label = label[:min(len(label), fsm.LabelSizeMax)]
		}
	}
	delegate, err := agent.New(b, agent.Options{Label: label, Logger: o.Logger})
	if err != nil {
		return nil, fmt.Errorf("service: %w", err)
	}
	s.Agent = delegate
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.submit, s.subscribe = s.submitBlocking, s.subscribeBlocking
	if b, ok := b.(submitter); ok {
		s.submit = b.Submit
	}
	if b, ok := b.(subscriber); ok {
		s.subscribe = b.Subscribe
	}
	if own, ok := b.(statuser); ok && s.status == nil {
		s.status = own.Status
		if w, ok := b.(leaderWatcher); ok {
			s.leaderChanges = w.LeaderChanges
		}
	}
	if e, ok := b.(expirer); ok {
		s.expiry = e.Expiry
	}
	if r, ok := b.(readier); ok {
		s.ready = r.Ready
	}
	return s, nil
}

// Close ends the agent: clients that wait through it get an error that says that the outcome is
// unknown, and clients keep the locks that they hold. Then it waits for the service's goroutines.
// It returns the errors of agent.Agent.Close. Call it before the protocols' Shutdown, which would
// otherwise wait for those clients.
func (s *Service) Close(ctx context.Context) error {
	err := s.Agent.Close(ctx)
	s.cancel()
	s.work.Wait()
	return err
}

// Inspect calls the backend's Inspect.
func (s *Service) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	return s.backend.Inspect(ctx, q)
}

// Status returns the state of the cluster as this node knows it. It returns ErrUnsupported if the
// backend is not a cluster.
func (s *Service) Status(ctx context.Context) (admin.Status, error) {
	if s.status == nil {
		return admin.Status{}, fmt.Errorf("%w: this backend is no cluster", backend.ErrUnsupported)
	}
	return s.status(ctx)
}

// Operator returns the backend as an Operator. It returns ErrUnsupported if the backend is not a cluster.
func (s *Service) Operator() (admin.Operator, error) {
	o, ok := s.backend.(admin.Operator)
	if !ok {
		return nil, fmt.Errorf("%w: this backend is no cluster", backend.ErrUnsupported)
	}
	return o, nil
}

// LeaderChanges returns a channel that is closed when the leader changes. To miss no change, get
// the channel first and then the status. It is nil if the backend does not report changes; then
// call Status from time to time.
func (s *Service) LeaderChanges() <-chan struct{} {
	if s.leaderChanges == nil {
		return nil
	}
	return s.leaderChanges()
}

// Ready returns nil if the node can accept commands, otherwise an error that says what it waits
// for.
func (s *Service) Ready() error {
	if s.ready == nil {
		return nil
	}
	return s.ready()
}

// A request is what the context of a short one has.
type request struct {
	expires fsm.Instant

	mu      sync.Mutex // guards the fields below: behind a gateway, a request may still run when its client has left
	free    func()     // see UntilReplied
	replied bool
}

type requestKey struct{}

// Arrived returns a context for a request that was just read, which may have to wait before it is executed. replied
// must be called when the reply is encoded.
func (s *Service) Arrived(ctx context.Context) (with context.Context, replied func()) {
	r := &request{expires: s.Expiry(ctx), free: func() {}}
	return context.WithValue(ctx, requestKey{}, r), r.end
}

func (r *request) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replied = true
	r.free()
}

// Forward returns ctx with the request of from, if there is one. It is for a gateway, which calls another server.
func Forward(ctx, from context.Context) context.Context {
	return context.WithValue(ctx, requestKey{}, from.Value(requestKey{}))
}

// UntilReplied has free called when the reply to the request is encoded, and what it was called
// with before now. If ctx has no request, or its client no longer waits for the reply, that is now.
// free may be called again later, and must do nothing then.
func UntilReplied(ctx context.Context, free func()) {
	r, _ := ctx.Value(requestKey{}).(*request)
	if r == nil {
		free()
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free()
	if r.free = free; r.replied {
		free()
	}
}

// Expiry returns the Expires of the commands for a request from a client without a session, which was read just
// now, or when ctx says. A copy of the request that comes later, because this node was stopped or cut off, has no
// effect then. It is 0, which is never, if the backend is not a cluster.
func (s *Service) Expiry(ctx context.Context) fsm.Instant {
	if r, _ := ctx.Value(requestKey{}).(*request); r != nil {
		return r.expires
	}
	if s.expiry == nil {
		return 0
	}
	return s.expiry()
}

// Do calls the backend's Do. It does not retry: a node resends the command to each new leader until
// ctx ends.
func (s *Service) Do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	return s.backend.Do(ctx, c)
}

// Attach calls the backend's Attach.
func (s *Service) Attach(ctx context.Context, a backend.Attachment) (<-chan fsm.Outcome, error) {
	return s.backend.Attach(ctx, a)
}
