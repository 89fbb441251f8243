package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/ownclient"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
)

// How long Close waits for clients to move. Running clients move immediately, but one might be
// paused or have no other node.
const (
	drainTimeout      = 5 * time.Second
	fleetDrainTimeout = 2 * time.Second // a fleet's node needs its time for leaving
)

// Close shuts the server down gracefully. It closes [Server.Client], which releases its locks. It
// then transfers leadership, asks remote clients to move to other nodes, waits for their requests,
// and closes the node, which remains a member.
//
// Closing the client cancels the functions that run under its locks: see [lockapi.Client.Close].
// They get 5 s, or all but the last 5 s until ctx's deadline if that is more. If one is still
// running then, the error is lockapi.ErrStillRunning: the server keeps running, to keep the locks,
// and stops when the last function has returned. Work under a grant from Acquire must have ended
// before the call. Without a leader, locks are left to expire, which is not an error.
//
// Close then waits at most 5 s for remote clients and other nodes. Every wait ends with ctx, unless
// that had already ended, as after SIGTERM. Unfinished steps are logged and skipped. After any
// other error, the server is closed too. A further call waits in the same way.
func (s *Server) Close(ctx context.Context) error {
	ctx = wait.ForShutdown(ctx)
	return ownclient.Close(ctx, s.lastClient(), drainTimeout, s.Health, s.stop)
}

// lastClient returns the client, and keeps Client from opening one afterwards.
func (s *Server) lastClient() *lockapi.Client {
	s.clientOnce.Do(func() {})
	return s.client
}

// stop is Close after the client has been closed.
func (s *Server) stop(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(s.aborted, cancel)
	defer stop()
	s.stopOnce.Do(func() {
		leaveErr := s.node.Serving().HandOver(ctx)
		timeout := drainTimeout
		if s.inFleet {
			timeout = fleetDrainTimeout
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if err := s.node.Transfer(ctx); err != nil {
			level := s.node.Serving().StopLevel()
			s.log.Log(ctx, level, "cannot transfer leadership: the other nodes will elect a leader", "error", err)
		}
		err := s.stopProtocols(ctx)
		_ = s.node.Close(ctx) // release returns the same error
		s.stopErr = errors.Join(leaveErr, err, s.release())
	})
	return s.stopErr
}

// Abort disconnects all clients and stops the node immediately, even during a Close. The outcome of
// requests in flight is unknown, and if the node leads, the other nodes must elect a leader. The
// address and the data directory may then be reused. The locks of [Server.Client] are left to
// expire, and the functions under them are canceled. Further calls return the same result.
func (s *Server) Abort() error {
	s.cancel()
	s.stopOnce.Do(func() {
		err := s.stopProtocols(s.aborted)
		s.stopErr = errors.Join(err, s.release())
		// After the node, so that no lock is released under running work.
		if client := s.lastClient(); client != nil {
			go func() { _ = client.Close(context.Background()) }()
		}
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
	var aborting sync.WaitGroup
	var nodeErr error
	if s.node != nil {
		aborting.Go(func() { nodeErr = s.node.Abort() })
		<-s.node.Done()
	}
	// A leader's Abort can take over a second. Its followers campaign once the port is closed.
	if s.ownsPort {
		err = s.port.Close()
	}
	aborting.Wait()
	if s.authorizer != nil {
		s.authorizer.Close()
	}
	if s.audit != nil {
		s.audit.Close()
	}
	logqueue.Flush(s.log)
	return errors.Join(nodeErr, err)
}
