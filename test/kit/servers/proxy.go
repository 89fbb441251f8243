package servers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// Proxy starts a proxy on loopback for the duration of the test.
func Proxy(t testing.TB, handle func(*tcpproxy.Conn)) *tcpproxy.Proxy {
	t.Helper()
	p, err := tcpproxy.Listen("127.0.0.1:0", handle)
	require.NoError(t, err)
	t.Cleanup(p.Close)
	return p
}
