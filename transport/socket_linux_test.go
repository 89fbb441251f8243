package transport

import (
	"crypto/tls"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/internal/gate"
)

// A paused node finds such clients in its socket's backlog.
func TestClientThatLeftBeforeTheAcceptGetsNoHandshake(t *testing.T) {
	o := oneSlot(t)
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	nc, err := net.Dial("tcp", socket.Addr().String())
	require.NoError(t, err)
	defer nc.Close()
	require.ErrorIs(t, tls.Client(&onlyWrites{nc}, o.Credentials.Call("")).Handshake(), io.EOF)
	require.NoError(t, nc.(*net.TCPConn).CloseWrite())
	p := NewPort(socket, o)
	defer p.Close()
	response, _ := io.ReadAll(nc)
	require.Empty(t, response)
}

// A script can send a request and close its side, but a gRPC client that does so has left.
func TestClientThatClosesAfterItsCertificate(t *testing.T) {
	for protocol, want := range map[string]Stats{
		pki.ProtocolGRPC: {Accepted: 1, Abandoned: 1},
		pki.ProtocolHTTP: {Accepted: 1, Clients: 1},
	} {
		p := openPort(t, oneSlot(t))
		p.Listener(HTTP)
		var busy *gate.Task
		config := p.Credentials().Call("")
		config.NextProtos = []string{protocol}
		config.VerifyConnection = func(tls.ConnectionState) error {
			busy = occupy(p)
			return nil
		}
		nc := dialAndSend(t, p, "")
		_, err := io.WriteString(tls.Client(nc, config), "GET / HTTP/1.0\r\n\r\n")
		require.NoError(t, err)
		require.NoError(t, nc.(*net.TCPConn).CloseWrite())
		busy.Leave()
		kit.WaitFor(t, "the outcome for "+protocol, func() bool {
			got := p.Stats()
			got.Delayed = 0 // depends on the host's speed
			return got == want
		})
	}
}

// A flood without TLS, or of clients that leave immediately, waits only in the kernel.
func TestFullBacklogIsAnOverload(t *testing.T) {
	const backlog = 6 * acceptBurst
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	withDescriptor(socket, func(fd uintptr) { require.NoError(t, syscall.Listen(int(fd), backlog)) })
	require.False(t, isBacklogFull(socket))
	for range backlog {
		nc, err := net.Dial("tcp", socket.Addr().String())
		require.NoError(t, err)
		require.NoError(t, nc.Close())
	}
	p := NewPort(socket, Options{})
	defer p.Close()
	kit.WaitFor(t, "the report", func() bool { return p.Overload() != "" })
}
