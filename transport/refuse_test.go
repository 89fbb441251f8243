package transport

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/require"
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
		require.True(t, strings.Contains(string(response), "needs TLS"), "the response has no reason")
	})
}
