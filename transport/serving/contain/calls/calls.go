// Package calls wraps a node's gRPC handlers to contain their panics and charge the calls to their
// clients.
package calls

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/transport/serving/contain"
)

// protocol is the name used in logs. The stack trace identifies the service.
const protocol = "gRPC"

// A node buffers a request until it is complete. Once more than readingMax requests are incomplete,
// each further one must complete within requestTime. A timer for every call would cost more than
// the rest of this package.
const (
	readingMax  = 64
	requestTime = 10 * time.Second
)

// A Server is a gRPC server whose handlers cannot crash the process. Register all services through
// it. The underlying server must have no interceptors.
type Server struct {
	*grpc.Server
	Panics *contain.Panics
	// Begin, if not nil, is called before each call with its full method name and whether it
	// streams. An error rejects the call.
	Begin func(ctx context.Context, method string, streams bool) (Call, error)

	reading atomic.Int64 // number of requests still being read
}

// A Call is a call that Begin has admitted.
type Call interface {
	Context() context.Context
	// Receive reads a call's only request with decode, and charges it until End.
	Receive(request any, decode func(any) error) error
	// Run calls a unary handler and returns its response, wrapped as by Counted. gRPC starts a call
	// when its headers arrive, but Run is called only once the request is complete and authorized,
	// so that a half-sent request cannot hold a slot that other calls wait for.
	Run(handle func() (reply any, err error)) (reply any, err error)
	// Counted wraps a stream message so that it is charged until the client has received it. It
	// returns an error if the stream must end because the client is not reading.
	Counted(message any) (any, error)
	// Opened is called whenever a stream might block on its client.
	Opened()
	End()
}

// A countedStream is a Call's stream.
type countedStream struct {
	grpc.ServerStream
	call       Call
	oneRequest bool // which the handler keeps for as long as the stream lasts
}

// Context implements grpc.ServerStream.
func (s countedStream) Context() context.Context { return s.call.Context() }

// RecvMsg implements grpc.ServerStream.
func (s countedStream) RecvMsg(message any) error {
	s.call.Opened()
	if s.oneRequest {
		return s.call.Receive(message, s.ServerStream.RecvMsg)
	}
	return s.ServerStream.RecvMsg(message)
}

// SendMsg implements grpc.ServerStream.
func (s countedStream) SendMsg(message any) error {
	s.call.Opened()
	counted, err := s.call.Counted(message)
	if err != nil {
		return err
	}
	return s.ServerStream.SendMsg(counted)
}

// RegisterService implements grpc.ServiceRegistrar.
func (s *Server) RegisterService(service *grpc.ServiceDesc, with any) {
	contained := *service
	contained.Methods, contained.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i := range contained.Methods {
		serve, method := contained.Methods[i].Handler, "/"+service.ServiceName+"/"+contained.Methods[i].MethodName
		contained.Methods[i].Handler = func(with any, ctx context.Context, decode func(any) error,
			_ grpc.UnaryServerInterceptor) (response any, err error) {
			defer s.Panics.Contain(protocol, func() { err = fail(ctx) })
			if s.Begin == nil {
				return serve(with, ctx, decode, nil)
			}
			call, err := s.Begin(ctx, method, false)
			if err != nil {
				return nil, err
			}
			defer call.End()
			inTime := func(request any) error {
				defer s.reading.Add(-1)
				if s.reading.Add(1) > readingMax {
					defer time.AfterFunc(requestTime, func() { End(ctx) }).Stop()
				}
				return call.Receive(request, decode)
			}
			run := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
				return call.Run(func() (any, error) { return handle(ctx, request) })
			}
			return serve(with, call.Context(), inTime, run)
		}
	}
	for i := range contained.Streams {
		serve, method := contained.Streams[i].Handler, "/"+service.ServiceName+"/"+contained.Streams[i].StreamName
		contained.Streams[i].Handler = func(with any, stream grpc.ServerStream) (err error) {
			defer s.Panics.Contain(protocol, func() { err = fail(stream.Context()) })
			if s.Begin == nil {
				return serve(with, stream)
			}
			call, err := s.Begin(stream.Context(), method, true)
			if err != nil {
				return err
			}
			defer call.End()
			return serve(with, countedStream{stream, call, !service.Streams[i].ClientStreams})
		}
	}
	s.Server.RegisterService(&contained, with)
}

// fail closes a call's connection. A call without its own connection, such as one from the JSON
// gateway, gets the returned error.
func fail(ctx context.Context) error {
	End(ctx)
	return status.Error(codes.Internal, "internal error: see the node's log")
}

// End closes a call's connection, if the server's transport credentials expose it.
func End(ctx context.Context) {
	if p, ok := peer.FromContext(ctx); ok {
		if conn, ok := p.AuthInfo.(interface{ Close() error }); ok {
			_ = conn.Close()
		}
	}
}
