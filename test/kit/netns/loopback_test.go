package netns_test

import (
	"bufio"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// Host 0 runs an echo server, and a connection's first byte is the number of its host.
func TestLoopback(t *testing.T) {
	server, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) { _, _ = io.Copy(c.Client, c.FromClient) })
	require.NoError(t, err)
	defer server.Close()
	n := netns.NewLoopback(3)
	defer n.Close()
	route := netns.Route{To: n.Hosts[0], Public: porttest.Address(t), Server: server.Address()}
	route.Caller = func(r *bufio.Reader) *netns.Host {
		if first, err := r.Peek(1); err == nil {
			return n.Hosts[first[0]-'0']
		}
		return nil
	}
	stop, err := n.Proxy(route)
	require.NoError(t, err)
	send := func(c net.Conn, text string) {
		_, err := io.WriteString(c, text)
		require.NoError(t, err)
	}
	expect := func(c net.Conn, want string) {
		got, err := io.ReadAll(io.LimitReader(c, int64(len(want))))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	connect := func(host string) net.Conn {
		c, err := net.Dial("tcp", route.Public)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		send(c, host)
		expect(c, host)
		return c
	}
	one := connect("1")
	two := connect("2")

	var dropped atomic.Int32
	retransmitted := make(chan struct{})
	heal := n.AddRule(func(p netns.Packet) netns.Action {
		if p.To == n.Hosts[1] && dropped.Add(1) == 2 {
			close(retransmitted)
		}
		return netns.Action{Drop: p.To == n.Hosts[1]}
	})
	send(one, "a")
	<-retransmitted
	send(one, "b")
	send(two, "c")
	expect(two, "c")
	heal()
	expect(one, "ab")

	n.Reset(n.Hosts[1])
	_, err = one.Read(make([]byte, 1))
	require.Error(t, err)

	stop()
	_, err = net.Dial("tcp", route.Public)
	require.Error(t, err)
	send(two, "d")
	expect(two, "d")
}
