package remote

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit"
)

// The client does not rely on the node's check: it sends no command to a node of another build.
func TestClientRejectsAnotherBuildsNode(t *testing.T) {
	for name, greet := range map[string]func(grpc.ServerStream) error{
		"it does not check": func(s grpc.ServerStream) error {
			_ = s.SendMsg(&lockdv1.ServerFrame{Hello: &lockdv1.Hello{ClusterId: "c", Node: "n", Leader: "n"}})
			if s.RecvMsg(new(lockdv1.ClientFrame)) == nil {
				t.Error("the client sent a frame")
			}
			return nil
		},
		"it refuses": func(s grpc.ServerStream) error {
			_ = s.SetHeader(metadata.Pairs(wire.FormatKey, "257"))
			return status.Error(codes.Unimplemented, "refused")
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			node := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error { return greet(s) }))
			go func() { _ = node.Serve(l) }()
			defer node.Stop()
			b, err := Open([]string{l.Addr().String()}, Options{})
			require.NoError(t, err)
			defer b.Close()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() { _, _ = b.Do(ctx, api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Hour}) }()
			kit.WaitFor(t, "a diagnosis that names the build", func() bool {
				err := b.Diagnose()
				return err != nil && strings.Contains(err.(*UnreachedError).Diagnosis(), "no node of this build")
			})
		})
	}
}
