package transport

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// A gRPC client sends its call only after the server's settings have arrived. It gets the refusal
// even if that takes long, as on a busy host or after a lost packet.
func TestSlowCallIsRefusedWithReason(t *testing.T) {
	o := Options{Credentials: nodeCredentials(t, newCA(t), "b")}
	withPipePort(t, o, func(t *testing.T, _ *Port, l *pipeListener) {
		client := l.dial()
		defer client.Close()
		_, err := io.WriteString(client, GRPC.Prefixes[0])
		require.NoError(t, err)
		_, err = io.CopyN(io.Discard, client, int64(len(http2Frame(frameSettings, 0, 0, ""))))
		require.NoError(t, err)
		time.Sleep(SniffTimeout - time.Millisecond)
		_, err = io.WriteString(client, http2Frame(frameHeaders, flagsWhole, 1, ""))
		require.NoError(t, err)
		response, err := io.ReadAll(client)
		require.NoError(t, err)
		require.Contains(t, string(response), "needs TLS", "the response has no reason")
	})
}

// An etcd client reconnects to a starting node in the background, and sends its unlock later. It
// does not retry that after an error, and its session would keep the lock alive.
func TestCallAfterStartupIsServed(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, p *Port, l *pipeListener) {
		dial := func(context.Context, string) (net.Conn, error) { return l.dial(), nil }
		client, err := grpc.NewClient("passthrough:///port", grpc.WithContextDialer(dial),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		defer client.Close()
		client.Connect()
		synctest.Wait()
		require.EqualValues(t, 1, p.Stats().Refused, "the client has not connected during startup")

		server, listener := grpc.NewServer(), p.Listener(GRPC)
		defer server.Stop()
		grpc_health_v1.RegisterHealthServer(server, health.NewServer())
		go func() { _ = server.Serve(listener) }()
		_, err = grpc_health_v1.NewHealthClient(client).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		require.NoError(t, err)
	})
}
