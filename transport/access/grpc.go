package access

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

type contextKey struct{}

// Context returns a context in which From finds the caller.
func (c *Caller) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// From returns the caller that Context has put there, or nil.
func From(ctx context.Context) *Caller {
	c, _ := ctx.Value(contextKey{}).(*Caller)
	return c
}

// CallerOf returns the client of a gRPC call. It is known by the token in the metadata: "authorization", or "token" as
// clients of etcd send it.
func (g *Guard) CallerOf(ctx context.Context) *Caller {
	if c := From(ctx); c != nil {
		return c
	}
	var c *Caller
	if p, ok := peer.FromContext(ctx); ok {
		c = g.Caller("gRPC", p.Addr, p.AuthInfo)
	} else {
		c = g.Caller("gRPC", nil, nil)
	}
	if !g.HasPolicy() {
		return c
	}
	for _, key := range [...]string{"authorization", "token"} {
		if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
			return c.With(BearerToken(values[0]))
		}
	}
	return c
}

// BearerToken is the token in an Authorization header; "Bearer" may be missing, as with etcd.
func BearerToken(header string) string {
	const scheme = "bearer "
	if len(header) >= len(scheme) && strings.EqualFold(header[:len(scheme)], scheme) {
		header = header[len(scheme):]
	}
	return strings.TrimSpace(header)
}

// A Gate decides about a gRPC call before it is executed. method is the full name, /package.Service/Method. request is nil
// for a stream of requests, of which the service itself checks what comes. Done may be nil.
type Gate func(ctx context.Context, method string, request any) (Done, error)

// Guarded returns a gRPC service with a gate.
func Guarded(service grpc.ServiceDesc, allow Gate) grpc.ServiceDesc {
	service.Methods, service.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i := range service.Methods {
		m := &service.Methods[i]
		name, serve := "/"+service.ServiceName+"/"+m.MethodName, m.Handler
		m.Handler = func(with any, ctx context.Context, decode func(any) error, i grpc.UnaryServerInterceptor) (any, error) {
			var done Done
			ctx, effect := WithEffect(ctx)
			answer, err := serve(with, ctx, func(request any) (err error) {
				if err = decode(request); err == nil {
					done, err = allow(ctx, name, request)
				}
				return err
			}, i)
			done.with(*effect, err)
			return answer, err
		}
	}
	for i := range service.Streams {
		m := &service.Streams[i]
		name, serve := "/"+service.ServiceName+"/"+m.StreamName, m.Handler
		m.Handler = func(with any, stream grpc.ServerStream) (err error) {
			guarded := &guardedStream{ServerStream: stream, method: name, allow: allow}
			if m.ClientStreams {
				guarded.allow = nil
				if guarded.done, err = allow(stream.Context(), name, nil); err != nil {
					return err
				}
			}
			err = serve(with, guarded)
			guarded.done.with("", err)
			return err
		}
	}
	return service
}

// with reports the error of a call as its client sees it.
func (done Done) with(effect string, err error) {
	switch {
	case done == nil:
	case err == nil:
		done(effect, nil)
	default:
		done(effect, errors.New(status.Convert(err).Message()))
	}
}

// A guardedStream is the stream of a call.
type guardedStream struct {
	grpc.ServerStream
	method string
	allow  Gate // nil if it has been asked
	done   Done
}

// RecvMsg implements grpc.ServerStream.
func (s *guardedStream) RecvMsg(request any) error {
	err := s.ServerStream.RecvMsg(request)
	if err != nil || s.allow == nil {
		return err
	}
	s.done, err = s.allow(s.Context(), s.method, request)
	return err
}
