package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster"
)

// A Supervisor runs a server, and opens it again whenever its node stops with
// [cluster.ErrRetired]. A node with [cluster.Config.Voters] needs one. All methods are safe for
// concurrent use.
type Supervisor struct {
	config Config
	done   chan struct{}

	mu       sync.Mutex // guards the fields below; held while a server is opened
	current  *Server
	replaced chan struct{} // closed when current is
	stopping bool
	err      error
}

// Supervise is like Open.
func Supervise(c Config) (*Supervisor, error) {
	if c.Node.Wiring.Port != nil {
		return nil, fieldError("Port", errors.New("cannot be opened again: set Listen instead"))
	}
	c.Node.Wiring.WasReady = new(atomic.Bool)
	first, err := Open(c)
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
			<-s.Server().Node().Done()
		}
	}()
	return s, nil
}

// openAgain opens a server whose node has retired. If it ran on a copy of a default directory, it
// gets an ID of its own.
func openAgain(c *Config) (_ *Server, err error) {
	before := c.Node.ID
	if err := c.Node.SetDefaults(context.Background(), ""); err != nil { // only the ID and a guess can change
		return nil, err
	}
	if reissue := c.Node.Wiring.Reissue; reissue != nil && c.Node.ID != before {
		if c.Node.Credentials, err = reissue(c.Node.ID); err != nil {
			return nil, err
		}
	}
	return Open(*c)
}

// reopen replaces a server whose node has stopped, and reports whether it has.
func (s *Supervisor) reopen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	failure := s.current.Node().Err()
	if !errors.Is(failure, cluster.ErrRetired) {
		s.err = failure
		return false
	}
	if s.stopping {
		return false
	}
	s.err = s.current.Close()
	if s.err != nil {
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

// Server returns the current server. Do not keep it, and stop the Supervisor instead of it.
func (s *Supervisor) Server() *Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Ready returns what the server's /readyz reports. With [cluster.Config.Voters], that paces
// deployments: once it is nil it stays so, even without a leader and across restarts of the node.
func (s *Supervisor) Ready() error { return s.Server().Node().Serving().Readiness() }

// WaitReady is [cluster.Node.WaitReady], across restarts of the node.
func (s *Supervisor) WaitReady(ctx context.Context) error {
	for {
		s.mu.Lock()
		node, replaced := s.current.Node(), s.replaced
		s.mu.Unlock()
		err := node.WaitReady(ctx)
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

// Stop is [Server.Stop].
func (s *Supervisor) Stop(ctx context.Context) error { return s.last().Stop(ctx) }

// Close is [Server.Close].
func (s *Supervisor) Close() error { return s.last().Close() }

// last returns the current server, which is then never replaced.
func (s *Supervisor) last() *Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	return s.current
}
