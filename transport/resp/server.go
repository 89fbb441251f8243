package resp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport/resp/script"
	"github.com/lockd-io/lockd/transport/service"
)

// Options of a Server. The zero value is valid.
type Options struct {
	// Authenticate checks AUTH and HELLO ... AUTH if the service has no policy. The user is "default" if the
	// client gives none. nil lets everybody in, but no other user, as a Redis server without a password does.
	Authenticate func(user, password string) bool
	// Follow returns the changes from now on. If it is nil, nobody is told of released locks, and
	// clients that wait for that wait for their timers.
	Follow func() (Changes, error)
	// StartWorker starts a process for scripts. With script.Self, the main function of the program
	// must begin with worker.Main. If it is nil, scripts fail.
	StartWorker func() (*script.Process, error)
	// Logger receives errors of the server. nil logs nothing.
	Logger *slog.Logger
}

// A Server serves the Redis protocol with a service.Service.
type Server struct {
	service      *service.Service
	authenticate func(user, password string) bool
	logger       *slog.Logger
	scripts      *script.Runner
	commands     map[string]command
	hub          *hub
	queue        queue
	leaders      sync.Once // starts tellLeaders
	lastID       atomic.Int64
	ctx, work    context.Context // end when Shutdown begins, and when it has waited long enough
	stop, abort  context.CancelFunc
	latest       atomic.Pointer[patience]
	workers      wait.Workers // run commands with keys
	costly       wait.Slot    // of commands that exceed workMax

	mu      sync.Mutex // guards the fields below
	closed  bool
	conns   map[*conn]struct{}
	serving sync.WaitGroup // connections
}

// New returns a server. The service still belongs to the caller.
func New(svc *service.Service, o Options) *Server {
	s := &Server{
		service: svc, authenticate: o.Authenticate, logger: logqueue.New(o.Logger),
		scripts:  script.NewRunner(script.Options{Start: o.StartWorker, Logger: o.Logger, Panics: svc.Panics}),
		commands: servedCommands(), conns: make(map[*conn]struct{}), hub: newHub(o.Follow, svc.Panics),
		workers: wait.Workers{Idle: idleMax}, queue: queue{last: make(map[string]*entry)},
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.work, s.abort = context.WithCancel(context.Background())
	return s
}

// A patience is how long commands wait that have arrived at about the same time: a context with a
// deadline for each would cost more than what most of them do.
type patience struct {
	context.Context
	cancel context.CancelFunc // never called: it ends by itself
	over   time.Time          // for new commands
}

// patience returns a context that ends after commandMax, or a little earlier.
func (s *Server) patience() context.Context {
	now := time.Now()
	p := s.latest.Load()
	if p == nil || now.After(p.over) {
		p = &patience{over: now.Add(patienceShared)}
		p.Context, p.cancel = context.WithDeadline(s.work, now.Add(commandMax))
		s.latest.Store(p)
	}
	return p.Context
}

// Serve serves the connections of l until Shutdown, and then returns nil. It may be called for
// several listeners.
func (s *Server) Serve(l net.Listener) error {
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

// Scripts returns the counters of scripts, and of the processes that run them.
func (s *Server) Scripts() script.Counts { return s.scripts.Counts() }

// Shutdown stops accepting connections, answers the commands that have arrived, and closes all
// connections, when ctx ends at the latest. Close the service first: that ends commands that wait
// for a leader. The server cannot be used again.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.scripts.Close()
	s.stop()
	defer s.abort()
	s.mu.Lock()
	s.closed = true
	for c := range s.conns {
		_ = c.net.SetReadDeadline(time.Unix(1, 0))
	}
	s.mu.Unlock()
	defer s.hub.close()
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
