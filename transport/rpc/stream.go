package rpc

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/contain/calls"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// notUnderstood is the reason for rejecting a request that does not decode.
const notUnderstood = "the request has an unknown op or field, or exceeds a limit; " + service.AdviceOlderNode

// A stream is one client stream. Its gRPC handler goroutine reads commands, and a second goroutine
// writes outcomes.
type stream struct {
	server *Server
	rpc    grpc.ServerStream
	conn   *service.Conn
	ctx    context.Context // ends with the stream
	cancel context.CancelFunc
	stop   func() bool // cancels the AfterFunc that ends the stream with the server

	received uint64 // commands; used only by the reader

	mu        sync.Mutex // guards the fields below; never held during I/O or calls to the service
	out       *wire.Packer
	responded uint64        // commands
	capacity  chan struct{} // closed when the blocked reader should recheck; nil if it is not blocked
	closed    bool
}

func newStream(s *Server, rpc grpc.ServerStream) *stream {
	st := &stream{server: s, rpc: rpc, out: wire.NewPacker()}
	st.conn = s.service.NewConn(s.service.Authorizer.CallerOf(rpc.Context()), st, wire.StreamSessionsMax)
	st.ctx, st.cancel = context.WithCancel(rpc.Context())
	st.stop = context.AfterFunc(s.ctx, st.cancel)
	return st
}

// run reads commands until the client ends the stream or it fails.
func (s *stream) run() error {
	s.server.work.Go(func() {
		defer s.server.service.Panics.Contain("gRPC", s.End)
		defer s.cancel()
		s.out.Run(s.ctx, &s.mu, s.signalCapacity, s.rpc.SendMsg)
	})
	defer s.close()
	var frame lockdv1.ClientFrame
	var commands wire.CommandReader
	for {
		err := s.rpc.RecvMsg(&frame)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && s.received == 0 { // not sooner: the hello tells a client what is wrong
			err = s.server.checkCluster(s.ctx)
		}
		if err == nil && len(frame.GetCommands()) == 0 {
			s.sendHeartbeat()
			continue
		}
		if err == nil {
			commands.Reset(&frame)
			frame.Reset()
			err = s.submit(&commands)
		}
		if err != nil {
			if s.ctx.Err() == nil {
				s.server.log.Info("rpc: a stream ended", "error", err)
			}
			return err
		}
	}
}

// submit submits the commands in a frame.
func (s *stream) submit(commands *wire.CommandReader) error {
	for room := 0; commands.More(); room-- {
		if room == 0 {
			var err error
			if room, err = s.waitForCapacity(); err != nil {
				return err
			}
		}
		s.received++
		switch c, err := commands.Next(); {
		case err == nil:
			s.conn.Submit(c)
		case errors.Is(err, api.ErrLevel):
			refusal := api.Result{Status: api.StatusLevel}
			refusal.SetAdvice(notUnderstood)
			s.Respond(c.Key(), refusal, nil)
		default:
			return status.Error(codes.InvalidArgument, err.Error())
		}
	}
	return nil
}

func (s *stream) close() {
	s.stop()
	s.cancel()
	s.conn.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// waitForCapacity waits until more commands may be in flight, and returns how many. The stream is
// not read in the meantime, so flow control slows the client down.
func (s *stream) waitForCapacity() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.received-s.responded >= InFlightMax || s.out.Size() > backlogSizeMax {
		if err := s.waitLocked(); err != nil {
			return 0, err
		}
	}
	return InFlightMax - int(s.received-s.responded), nil
}

// Respond implements service.Receiver.
func (s *stream) Respond(k api.Key, r api.Result, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.responded++
	s.signalCapacity()
	switch {
	case s.closed:
	case err != nil && errors.Is(err, service.ErrNotAttached):
		s.out.Refused(k, &lockdv1.Refused{Refusal: lockdv1.Refusal_REFUSAL_NOT_ATTACHED})
	default:
		s.out.Response(k, &r, err)
	}
}

// Event implements service.Receiver.
func (s *stream) Event(o *api.Outcome) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.out.Size() > backlogSizeMax && o.Kind != api.OutcomeEnded {
		return false
	}
	if !s.closed {
		s.out.Outcome(o)
	}
	return true
}

// End implements service.Receiver.
func (s *stream) End() {
	s.cancel()
	calls.End(s.rpc.Context())
}

// sendHello queues a new hello.
func (s *stream) sendHello(h *lockdv1.Hello) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.out.Hello(h)
	}
}

// sendHeartbeat responds to the client's.
func (s *stream) sendHeartbeat() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.Heartbeat(new(lockdv1.ServerFrame))
}

// waitLocked releases mu until there may be capacity, then reacquires it. The client's heartbeats
// are not read meanwhile, so the node sends its own.
func (s *stream) waitLocked() error {
	if s.capacity == nil {
		s.capacity = make(chan struct{})
	}
	capacity := s.capacity
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-capacity:
		return nil
	case <-time.After(heartbeatInterval):
		s.sendHeartbeat()
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

func (s *stream) signalCapacity() {
	if s.capacity != nil {
		close(s.capacity)
		s.capacity = nil
	}
}
