package access

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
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

// CallerOf returns the client of a gRPC call. It reads an auth token from the "authorization"
// metadata, or from "token", which etcd clients use.
func (a *Authorizer) CallerOf(ctx context.Context) *Caller {
	if c := From(ctx); c != nil {
		return c
	}
	c := a.peerOf(ctx)
	if !a.HasPolicy() {
		return c
	}
	for _, key := range [...]string{"authorization", "token"} {
		if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
			return c.With(BearerToken(values[0]))
		}
	}
	return c
}

// peerOf returns the client of a gRPC call's connection, without the call's auth token.
func (a *Authorizer) peerOf(ctx context.Context) *Caller {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return a.Caller("gRPC", nil, nil)
	}
	if conn, ok := p.AuthInfo.(interface{ Caller() *Caller }); ok {
		return conn.Caller()
	}
	return a.Caller("gRPC", p.Addr, p.AuthInfo)
}

// BearerToken extracts the auth token from an Authorization header. As in etcd, the "Bearer" prefix
// is optional.
func BearerToken(header string) string {
	const scheme = "bearer "
	if len(header) >= len(scheme) && strings.EqualFold(header[:len(scheme)], scheme) {
		header = header[len(scheme):]
	}
	return strings.TrimSpace(header)
}

// An Allow authorizes a gRPC call before it runs. method is the full name, /package.Service/Method.
// request is nil for a client stream, whose messages the service must check itself.
type Allow func(ctx context.Context, method string, request any) error

// Gated wraps every method of a gRPC service in a call of allow.
func Gated(service grpc.ServiceDesc, allow Allow) grpc.ServiceDesc {
	service.Methods, service.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i := range service.Methods {
		m := &service.Methods[i]
		name, serve := "/"+service.ServiceName+"/"+m.MethodName, m.Handler
		m.Handler = func(with any, ctx context.Context, decode func(any) error, i grpc.UnaryServerInterceptor) (any, error) {
			return serve(with, ctx, func(request any) error {
				if err := decode(request); err != nil {
					return err
				}
				return allow(ctx, name, request)
			}, i)
		}
	}
	for i := range service.Streams {
		m := &service.Streams[i]
		name, serve := "/"+service.ServiceName+"/"+m.StreamName, m.Handler
		m.Handler = func(with any, stream grpc.ServerStream) error {
			if !m.ClientStreams {
				return serve(with, &gatedStream{ServerStream: stream, method: name, allow: allow})
			}
			if err := allow(stream.Context(), name, nil); err != nil {
				return err
			}
			return serve(with, stream)
		}
	}
	return service
}

// A gatedStream checks a server-streaming call's request when it is received.
type gatedStream struct {
	grpc.ServerStream
	method string
	allow  Allow
}

// RecvMsg implements grpc.ServerStream.
func (s *gatedStream) RecvMsg(request any) error {
	if err := s.ServerStream.RecvMsg(request); err != nil {
		return err
	}
	return s.allow(s.Context(), s.method, request)
}
