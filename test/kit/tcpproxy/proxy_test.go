package tcpproxy_test

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// connect returns a proxy, and both ends of a connection through it.
func connect(t *testing.T, hook tcpproxy.Hook) (p *tcpproxy.Proxy, client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	p, err = tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) { c.Forward(l.Addr().String(), hook) })
	require.NoError(t, err)
	t.Cleanup(p.Close)
	client = dial(t, p)
	server, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Close() })
	return p, client, server
}

func dial(t *testing.T, p *tcpproxy.Proxy) net.Conn {
	t.Helper()
	client, err := net.Dial("tcp", p.Address())
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func send(t *testing.T, c net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

func expect(t *testing.T, c net.Conn, want string) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(kit.WaitTimeout)))
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("read %q, %v; want %q", got, err, want)
	}
}

func readError(c net.Conn, timeout time.Duration) error {
	_ = c.SetReadDeadline(time.Now().Add(timeout)) // the read reports a failure
	_, err := c.Read(make([]byte, 1))
	return err
}

func TestForwardsDataAndEnd(t *testing.T) {
	_, client, server := connect(t, nil)
	send(t, client, "request")
	expect(t, server, "request")
	send(t, server, "response")
	require.NoError(t, server.Close())
	expect(t, client, "response")
	require.ErrorIs(t, readError(client, kit.WaitTimeout), io.EOF)
}

func TestHookWithholdsDataAndEnd(t *testing.T) {
	withheld := make(chan struct{}, 2)
	_, client, server := connect(t, func(chunk tcpproxy.Chunk) bool {
		if chunk.FromClient && (chunk.End || string(chunk.Data) == "x") {
			withheld <- struct{}{}
			return false
		}
		return true
	})
	send(t, client, "x")
	<-withheld
	send(t, client, "y")
	expect(t, server, "y")
	require.NoError(t, client.(*net.TCPConn).CloseWrite())
	<-withheld
	send(t, server, "x")
	expect(t, client, "x")
}

func TestFrozenProxyDeliversLater(t *testing.T) {
	p, client, server := connect(t, nil)
	p.SetFrozen(true)
	send(t, client, "late")
	require.ErrorIs(t, readError(server, 10*time.Millisecond), os.ErrDeadlineExceeded)
	p.SetFrozen(false)
	expect(t, server, "late")
	p.SetFrozen(true) // must not block Close
}

func TestDownProxyResetsAndRefuses(t *testing.T) {
	p, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) {
		_, _ = io.WriteString(c.Client, "hello")
		<-c.Context().Done()
	})
	require.NoError(t, err)
	defer p.Close()
	client := dial(t, p)
	expect(t, client, "hello")
	p.SetDown(true)
	require.ErrorIs(t, readError(client, kit.WaitTimeout), syscall.ECONNRESET)
	require.ErrorIs(t, readError(dial(t, p), kit.WaitTimeout), io.EOF)
	p.SetDown(false)
	expect(t, dial(t, p), "hello")
	require.Equal(t, 3, p.Accepted(), "not every connection was counted")
}
