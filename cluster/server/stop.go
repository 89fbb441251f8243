package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
)

// Stop shuts the server down gracefully: it transfers leadership, asks clients to move to other
// nodes, waits for their requests, and closes the server. The node remains a member, unless it
// first leaves its fleet, which needs up to 20 s more: see [cluster.Node.Stop].
//
// Give ctx a deadline of a few seconds, since a client might have no other node. Steps that have
// not finished by then are logged and skipped. The server is closed even after an error.
func (s *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(s.closing, cancel)
	defer stop()
	s.stopOnce.Do(func() {
		leaveErr := s.node.Serving().HandOver(ctx)
		if s.inFleet {
			ctx, cancel = context.WithTimeout(ctx, drainTimeout)
			defer cancel()
		}
		if err := s.node.Transfer(ctx); err != nil {
			s.log.Warn("cannot transfer leadership: the other nodes will elect a leader", "error", err)
		}
		err := s.stopProtocols(ctx)
		_ = s.node.Stop(ctx) // release returns the same error
		s.stopErr = errors.Join(leaveErr, err, s.release())
	})
	return s.stopErr
}

// drainTimeout is how long a fleet's node waits for clients to move. Its deadline is meant for
// leaving, and clients that are running move immediately.
const drainTimeout = 2 * time.Second

// Close disconnects all clients and closes the node immediately, even during a Stop. The outcome of
// requests in flight is unknown, and if the node leads, the other nodes must elect a leader. The
// address and the data directory may then be reused. Further calls return the same result.
func (s *Server) Close() error {
	s.cancel()
	s.stopOnce.Do(func() {
		err := s.stopProtocols(s.closing)
		s.stopErr = errors.Join(err, s.release())
	})
	return s.stopErr
}

// stopProtocols ends the protocols' background work while it drains their clients, who must not
// wait for something like a mirror's unresponsive Redis server.
func (s *Server) stopProtocols(ctx context.Context) error {
	if s.host.Service == nil { // Open failed early
		return nil
	}
	errs := make([]error, len(s.host.Extensions))
	var closing sync.WaitGroup
	for i, e := range s.host.Extensions {
		if e.Close != nil {
			closing.Go(func() { errs[i] = e.Close() })
		}
	}
	s.endWaits(ctx)
	s.drain(ctx)
	closing.Wait()
	return errors.Join(errs...)
}

// endWaits fails the requests that wait in the service's own session, which would never drain.
func (s *Server) endWaits(ctx context.Context) {
	for _, e := range s.host.Extensions {
		if e.Interrupt != nil {
			e.Interrupt(ctx)
		}
	}
	if err := s.host.Service.Close(ctx); err != nil && ctx.Err() == nil {
		s.log.Warn("locks of sessionless clients might stay held until they expire", "error", err)
	}
	for _, e := range s.host.Extensions {
		if e.Abort != nil {
			e.Abort()
		}
	}
	s.host.Advice.Close()
}

// drain waits for clients to disconnect, and disconnects those that remain when ctx ends.
func (s *Server) drain(ctx context.Context) {
	for _, e := range s.host.Extensions {
		if e.Server == nil {
			continue
		}
		if err := e.Server.Shutdown(ctx); err != nil && !errors.Is(err, context.Canceled) {
			s.log.Warn("some clients did not disconnect in time", "error", err)
		}
		_ = e.Listener.Close() // in case Serve has not run
	}
	s.running.Wait()
}

// release closes as much as Open has opened.
func (s *Server) release() (err error) {
	if s.node != nil {
		err = s.node.Close()
	}
	if s.ownsPort {
		err = errors.Join(err, s.port.Close())
	}
	if s.authorizer != nil {
		s.authorizer.Close()
	}
	if s.audit != nil {
		s.audit.Close()
	}
	logqueue.Flush(s.log)
	return err
}
