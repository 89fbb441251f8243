package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

func TestCallerOf(t *testing.T) {
	a := openAuthorizer(t, sample)
	for _, c := range []struct {
		metadata []string
		want     string
	}{
		{nil, ""},
		{[]string{"authorization", "Bearer ops"}, "ops"},
		{[]string{"authorization", "bearer "}, ""}, // no auth token, rather than an invalid one
		{[]string{"token", "ops"}, "ops"},
		{[]string{"token", "ops", "authorization", "new"}, "app"},
	} {
		who := a.CallerOf(metadata.NewIncomingContext(t.Context(), metadata.Pairs(c.metadata...)))
		if who.Identity() != c.want || !who.Known() || a.CallerOf(who.Context(t.Context())) != who {
			t.Errorf("%q: identity %q, known: %t", c.metadata, who.Identity(), who.Known())
		}
	}
}

// A fakeStream returns err for each message.
type fakeStream struct {
	grpc.ServerStream
	err error
}

func (fakeStream) Context() context.Context { return context.Background() }
func (s fakeStream) RecvMsg(any) error      { return s.err }

// Each kind of call passes the gate once before it runs.
func TestGated(t *testing.T) {
	failure := status.Error(codes.Internal, "failed")
	for _, c := range []struct {
		decode, gate, handler error
		unary, server, client string
	}{
		{nil, nil, nil, "/S/U(r) run", "/S/S(r) run", "/S/C(<nil>) run"},
		{nil, nil, failure, "/S/U(r) run", "/S/S(r) run", "/S/C(<nil>) run"},
		{nil, failure, nil, "/S/U(r)", "/S/S(r)", "/S/C(<nil>)"},
		{failure, nil, nil, "", "", "/S/C(<nil>)"},
	} {
		var steps []string
		serve := func(decode func(any) error) error {
			if err := decode("r"); err != nil {
				return err
			}
			steps = append(steps, "run")
			return c.handler
		}
		unary := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			return nil, serve(decode)
		}
		streaming := func(_ any, s grpc.ServerStream) error { return serve(s.RecvMsg) }
		service := Gated(grpc.ServiceDesc{
			ServiceName: "S",
			Methods:     []grpc.MethodDesc{{MethodName: "U", Handler: unary}},
			Streams: []grpc.StreamDesc{
				{StreamName: "S", Handler: streaming}, {StreamName: "C", Handler: streaming, ClientStreams: true},
			},
		}, func(_ context.Context, method string, request any) error {
			steps = append(steps, fmt.Sprintf("%s(%v)", method, request))
			return c.gate
		})
		check := func(err error, want string) {
			t.Helper()
			if got := strings.Join(steps, " "); got != want || !errors.Is(err, cmp.Or(c.decode, c.gate, c.handler)) {
				t.Errorf("got %q and %v, want %q", got, err, want)
			}
			steps = nil
		}
		stream := fakeStream{err: c.decode}
		_, err := service.Methods[0].Handler(nil, t.Context(), stream.RecvMsg, nil)
		check(err, c.unary)
		check(service.Streams[0].Handler(nil, stream), c.server)
		check(service.Streams[1].Handler(nil, stream), c.client)
	}
}
