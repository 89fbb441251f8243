// Package supervisor keeps a fleet's node running, for package cluster/fleet and "lockd serve".
package supervisor

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/internal/abspath"
)

// A Supervisor runs a server, and opens it again whenever its node stops with
// [cluster.ErrRetired]. A node with [cluster.Config.Voters] needs one. All methods are safe for
// concurrent use.
type Supervisor struct {
	config server.Config
	done   chan struct{}

	mu       sync.Mutex // guards the fields below; held while a server is opened
	current  *server.Server
	replaced chan struct{} // closed when current is
	stopping bool
	err      error
}

// Open is like [server.Open].
func Open(c server.Config) (*Supervisor, error) {
	if c.Node.Wiring.Port != nil {
		return nil, errors.New("supervisor: Wiring.Port cannot be opened again: set Listen instead")
	}
	if err := c.Validate(); err != nil { // with the paths as they were given
		return nil, err
	}
	// A later server must use the same files, even in another working directory.
	if err := abspath.Resolve(&c.Node.DataDir, &c.PolicyFile, &c.AuditFile); err != nil {
		return nil, err
	}
	c.Node.Wiring.WasReady = new(atomic.Bool)
	first, err := server.Open(c)
	if errors.Is(err, cluster.ErrRetired) {
		first, err = openAgain(&c)
	}
	if err != nil {
		return nil, err
	}
	if bound, ok := first.Addr().(*net.TCPAddr); ok { // port 0 must not pick another
		host, _, _ := net.SplitHostPort(c.Node.Listen)
		c.Node.Listen = net.JoinHostPort(host, strconv.Itoa(bound.Port))
	}
	s := &Supervisor{config: c, done: make(chan struct{}), current: first, replaced: make(chan struct{})}
	go func() {
		defer close(s.done)
		for running := true; running; running = s.reopen() {
			<-s.Server().Done()
		}
	}()
	return s, nil
}

// openAgain opens a server whose node has retired. If it ran on a copy of a default directory, it
// gets an ID of its own.
func openAgain(c *server.Config) (*server.Server, error) {
	if err := c.Node.SetDefaults(context.Background(), ""); err != nil { // only the ID and a guess can change
		return nil, err
	}
	return server.Open(*c)
}

// reopen replaces a server whose node has stopped, and reports whether it has.
func (s *Supervisor) reopen() bool {
	s.mu.Lock()
	old, stopping := s.current, s.stopping
	s.mu.Unlock()
	failure := old.Err()
	retired := errors.Is(failure, cluster.ErrRetired)
	if retired && stopping {
		return false
	}
	if retired {
		failure = old.Abort() // without mu, because it waits for the server's goroutines
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = failure
	if !retired || failure != nil || s.stopping {
		return false
	}
	next, err := openAgain(&s.config)
	if errors.Is(err, cluster.ErrRetired) {
		next, err = openAgain(&s.config)
	}
	if err != nil {
		s.err = err
		return false
	}
	close(s.replaced)
	s.current, s.replaced = next, make(chan struct{})
	return true
}

// Server returns the current server. Do not keep it, and close the Supervisor instead of it.
func (s *Supervisor) Server() *server.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// WaitHealthy is [cluster.Node.WaitHealthy], across restarts of the node.
func (s *Supervisor) WaitHealthy(ctx context.Context) error {
	for {
		s.mu.Lock()
		node, replaced := s.current.Node(), s.replaced
		s.mu.Unlock()
		err := node.WaitHealthy(ctx)
		if !errors.Is(err, cluster.ErrRetired) {
			return err
		}
		select {
		case <-replaced:
		case <-s.done:
			return errors.Join(err, s.Err())
		}
	}
}

// Done returns a channel that is closed when the node has stopped and will not be opened again.
func (s *Supervisor) Done() <-chan struct{} { return s.done }

// Err returns why the node has failed or could not be opened again, or nil. The Supervisor must
// still be closed.
func (s *Supervisor) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Close is [server.Server.Close].
func (s *Supervisor) Close(ctx context.Context) error { return s.last().Close(ctx) }

// Abort is [server.Server.Abort].
func (s *Supervisor) Abort() error { return s.last().Abort() }

// last returns the current server, which is then never replaced.
func (s *Supervisor) last() *server.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	return s.current
}
