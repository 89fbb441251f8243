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

// Context returns a context that carries the caller; see From.
func (c *Caller) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// From returns the caller that Context stored in ctx, or nil.
func From(ctx context.Context) *Caller {
	c, _ := ctx.Value(contextKey{}).(*Caller)
	return c
}

// CallerOf returns the client of a gRPC call. It reads a token from the "authorization" metadata,
// or from "token", which etcd clients use.
func (g *Guard) CallerOf(ctx context.Context) *Caller {
	if c := From(ctx); c != nil {
		return c
	}
	c := g.peerOf(ctx)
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

// peerOf returns the client of a gRPC call's connection, without the call's token.
func (g *Guard) peerOf(ctx context.Context) *Caller {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return g.Caller("gRPC", nil, nil)
	}
	if conn, ok := p.AuthInfo.(interface{ Caller() *Caller }); ok {
		return conn.Caller()
	}
	return g.Caller("gRPC", p.Addr, p.AuthInfo)
}

// BearerToken extracts the token from an Authorization header. As in etcd, the "Bearer" prefix is
// optional.
func BearerToken(header string) string {
	const scheme = "bearer "
	if len(header) >= len(scheme) && strings.EqualFold(header[:len(scheme)], scheme) {
		header = header[len(scheme):]
	}
	return strings.TrimSpace(header)
}

// A Gate authorizes a gRPC call before it runs. method is the full name, /package.Service/Method.
// request is nil for a client stream, whose messages the service must check itself. The returned
// Done can be nil.
type Gate func(ctx context.Context, method string, request any) (Done, error)

// Guarded wraps every method of a gRPC service in a gate.
func Guarded(service grpc.ServiceDesc, allow Gate) grpc.ServiceDesc {
	service.Methods, service.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i := range service.Methods {
		m := &service.Methods[i]
		name, serve := "/"+service.ServiceName+"/"+m.MethodName, m.Handler
		m.Handler = func(with any, ctx context.Context, decode func(any) error, i grpc.UnaryServerInterceptor) (any, error) {
			var done Done
			ctx, effect := WithEffect(ctx)
			response, err := serve(with, ctx, func(request any) (err error) {
				if err = decode(request); err == nil {
					done, err = allow(ctx, name, request)
				}
				return err
			}, i)
			done.with(*effect, err)
			return response, err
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

// with reports a call's outcome, with the error as its client sees it.
func (done Done) with(effect string, err error) {
	switch {
	case done == nil:
	case err == nil:
		done(effect, nil)
	default:
		done(effect, errors.New(status.Convert(err).Message()))
	}
}

// A guardedStream checks a server-streaming call's request when it is received.
type guardedStream struct {
	grpc.ServerStream
	method string
	allow  Gate // nil if the call was already checked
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
