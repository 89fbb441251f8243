package resp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// Protocol adds the Redis protocol to a node's port, as an element of server.Config.Protocols. The
// zero value is valid. To require a password, set server.Config.PolicyFile: a Redis client sends
// its auth token as the password.
//
// Experimental: it can change or be removed in a minor release.
type Protocol struct {
	// Scripts enables Lua scripts, with which most lock libraries release their locks. They run in
	// worker processes, for which the node re-executes this program, so main must first call
	// [github.com/lockd-io/lockd/transport/resp/worker.Main]. Without Scripts, EVAL fails.
	Scripts bool
}

// Start implements server.Protocol.
func (p Protocol) Start(port *transport.Port, h *host.Host) (host.Extension, error) {
	o := options{
		Logger: h.Logger,
		Follow: func() (changeStream, error) { return h.Node.Follow(0) },
		Replay: func(after api.Index) (changeStream, error) { return h.Node.Follow(after) },
	}
	if p.Scripts {
		o.StartWorker = script.Self
	}
	s := newServer(h.Service, o)
	return host.Extension{
		Server:   s,
		Listener: port.Listener(transport.RESP),
		Metrics:  func() any { return s.Scripts() },
	}, nil
}

// options configures a server.
type options struct {
	// Follow returns a stream of future changes. If it is nil, clients are not notified of releases
	// and fall back on their timers.
	Follow func() (changeStream, error)
	// Replay returns the changes after a log entry, or an error if some have been discarded. It is
	// required. Its stream must have each change before a read can see it.
	Replay func(after api.Index) (changeStream, error)
	// StartWorker starts a script worker process. With script.Self, the program's main function
	// must call worker.Main first. If StartWorker is nil, scripts fail.
	StartWorker func() (*script.Process, error)
	// Logger receives server errors. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// A server serves the Redis protocol with a service.Service.
type server struct {
	service     *service.Service
	replay      func(after api.Index) (changeStream, error)
	receivers   func(channel string) int // countReceivers, which would allocate for each command
	logger      *slog.Logger
	scripts     *script.Runner
	commands    map[string]command
	hub         *hub
	refusalLog  refusalLog
	queue       queue
	pops        popTable
	announcer   announcer
	gatherer    gatherer
	lateWrites  lateWrites
	bookmarks   bookmarks
	leaders     sync.Once // starts announceLeaders
	lastID      atomic.Int64
	ctx, work   context.Context // canceled when Shutdown starts, and when it times out
	stop, abort context.CancelFunc
	latest      atomic.Pointer[sharedDeadline]
	workers     wait.Workers // run commands with keys
	costly      wait.Slot    // serializes commands that exceed workMax

	mu      sync.Mutex // guards the fields below
	closed  bool
	conns   map[*conn]struct{}
	serving sync.WaitGroup // connections, and closeOutdated
}

// newServer returns a server. The caller retains ownership of the service.
func newServer(svc *service.Service, o options) *server {
	s := &server{
		service: svc, replay: o.Replay, logger: logqueue.New(o.Logger),
		scripts:  script.NewRunner(script.Options{Start: o.StartWorker, Logger: o.Logger, Panics: svc.Panics}),
		commands: servedCommands(), conns: make(map[*conn]struct{}),
		workers: wait.Workers{Idle: idleMax}, queue: queue{last: make(map[string]*entry)},
	}
	s.receivers = s.countReceivers
	s.pops.server = s
	s.announcer = announcer{server: s, id: rand.Text(), work: make(chan struct{}, 1)}
	s.refusalLog.logger = s.logger
	s.gatherer.byIdentity = make(map[string]*gathering)
	s.hub = newHub(s, o.Follow, svc.Panics)
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.work, s.abort = context.WithCancel(context.Background())
	if svc.Authorizer.HasPolicy() {
		s.serving.Go(s.closeOutdated)
	}
	return s
}

// A sharedDeadline is one context for all commands that arrive at about the same time. A context
// per command would cost more than most commands do.
type sharedDeadline struct {
	context.Context
	cancel      context.CancelFunc // never called: the deadline releases it
	usableUntil time.Time          // later commands need a new one
}

// commandContext returns a context that expires about commandMax after now.
func (s *server) commandContext(now time.Time) context.Context {
	p := s.latest.Load()
	if p == nil || now.After(p.usableUntil) {
		p = &sharedDeadline{usableUntil: now.Add(deadlineWindow)}
		p.Context, p.cancel = context.WithDeadline(s.work, now.Add(commandMax))
		s.latest.Store(p)
	}
	return p.Context
}

// Serve accepts connections on l until Shutdown, and then returns nil. It can be called for several
// listeners.
func (s *server) Serve(l net.Listener) error {
	stop := context.AfterFunc(s.ctx, func() { _ = l.Close() })
	defer stop()
	for {
		nc, err := l.Accept()
		if err != nil {
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil
			}
			return fmt.Errorf("resp: %w", err)
		}
		c := newConn(s, nc, s.lastID.Add(1))
		s.mu.Lock()
		if s.closed {
			s.mu.Unlock()
			_ = nc.Close()
			continue
		}
		s.conns[c] = struct{}{}
		s.serving.Go(func() {
			c.serve()
			s.mu.Lock()
			delete(s.conns, c)
			s.mu.Unlock()
		})
		s.mu.Unlock()
	}
}

// Scripts returns the counters for scripts and their worker processes.
func (s *server) Scripts() script.Counts { return s.scripts.Counts() }

// Shutdown stops accepting connections, replies to the commands already received, and closes all
// connections, forcibly once ctx is done. Close the service first to abort commands that wait for a
// leader. The server cannot be reused.
func (s *server) Shutdown(ctx context.Context) error {
	defer s.scripts.Close()
	s.stop()
	defer s.abort()
	s.mu.Lock()
	s.closed = true
	for c := range s.conns {
		c.shutdown()
	}
	s.mu.Unlock()
	defer s.hub.follower.close()
	done := make(chan struct{})
	go func() { s.serving.Wait(); s.workers.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.abort()
	s.mu.Lock()
	for c := range s.conns {
		c.cancel()
		_ = c.net.Close()
	}
	s.mu.Unlock()
	<-done
	return ctx.Err()
}
