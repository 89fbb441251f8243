//go:build root

package netns_test

import (
	"bufio"
	"io"
	"net"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/netns"
)

// A fault that has no effect would make every service look safe, so these tests check each effect.

// connectedHosts leaves the server listening. A test could not reliably listen on that port again:
// a parallel test's child process holds a copy of every socket between fork and exec.
func connectedHosts(t *testing.T) (n *netns.Network, client, server net.Conn) {
	t.Helper()
	n, err := netns.NewNetwork(2)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	var l net.Listener
	require.NoError(t, n.Hosts[0].Enter(func() (err error) { l, err = net.Listen("tcp4", "10.78.0.1:80"); return err }))
	t.Cleanup(func() { l.Close() })
	require.NoError(t, n.Hosts[1].Enter(func() (err error) { client, err = net.Dial("tcp4", "10.78.0.1:80"); return err }))
	server, err = l.Accept()
	require.NoError(t, err)
	for _, conn := range []net.Conn{client, server} {
		require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		t.Cleanup(func() { conn.Close() })
	}
	return n, client, server
}

func sendByte(t *testing.T, from, to net.Conn) error {
	t.Helper()
	_, err := from.Write([]byte{1})
	require.NoError(t, err)
	return receiveByte(to)
}

func receiveByte(conn net.Conn) error {
	_, err := conn.Read(make([]byte, 1))
	return err
}

func TestHostsResetIdleConnections(t *testing.T) {
	t.Parallel()
	n, client, server := connectedHosts(t)
	n.Reset(n.Hosts[1])
	require.ErrorIs(t, receiveByte(client), syscall.ECONNRESET)
	require.ErrorIs(t, receiveByte(server), syscall.ECONNRESET)
}

func TestHostsLoseAResponse(t *testing.T) {
	t.Parallel()
	n, client, server := connectedHosts(t)
	n.AddRule(func(p netns.Packet) netns.Action { return netns.Action{Reset: p.Payload > 0 && p.To == n.Hosts[1]} })
	require.NoError(t, sendByte(t, client, server))
	require.ErrorIs(t, sendByte(t, server, client), syscall.ECONNRESET)
	require.ErrorIs(t, receiveByte(server), syscall.ECONNRESET)
}

func TestHostsDropAndDelay(t *testing.T) {
	t.Parallel()
	n, client, server := connectedHosts(t)
	var attempts atomic.Int32
	const delay = 100 * time.Millisecond
	n.AddRule(func(p netns.Packet) netns.Action { return netns.Action{Drop: p.Payload > 0 && attempts.Add(1) < 3} })
	require.NoError(t, sendByte(t, client, server))
	require.GreaterOrEqual(t, attempts.Load(), int32(3), "a dropped packet arrived")

	n.AddRule(func(netns.Packet) netns.Action { return netns.Action{Delay: delay} })
	began := time.Now()
	require.NoError(t, sendByte(t, server, client))
	require.GreaterOrEqual(t, time.Since(began), delay, "a packet arrived before its delay")
}

// A host's processes include those that have started their own session.
func TestHostsKillEveryProcess(t *testing.T) {
	t.Parallel()
	n, _, _ := connectedHosts(t)
	cmd := exec.Command("sh", "-c", "setsid sh -c 'echo started; exec sleep 3600' & wait")
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, n.Hosts[0].Enter(cmd.Start))
	_, err = bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	n.Hosts[0].Kill()
	_, err = io.ReadAll(out) // ends only when both have exited
	require.NoError(t, err)
	require.Error(t, cmd.Wait(), "the shell saw its child die")
}

// A rule stays in effect when another is added and removed.
func TestHostsRejectAPort(t *testing.T) {
	t.Parallel()
	n, client, _ := connectedHosts(t)
	dial := func() error {
		conn, err := net.DialTimeout("tcp4", "10.78.0.1:80", time.Minute)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	accept := n.AddRule(func(p netns.Packet) netns.Action { return netns.Action{Reject: p.Port == 80} })
	heal := n.AddRule(func(netns.Packet) netns.Action { return netns.Action{Drop: true} })
	heal()
	require.ErrorIs(t, sendByte(t, client, client), syscall.ECONNRESET)
	require.ErrorIs(t, n.Hosts[1].Enter(dial), syscall.ECONNREFUSED)
	accept()
	require.NoError(t, n.Hosts[1].Enter(dial))
}

// The first packet is delayed, and one that is sent later to another host overtakes it.
func TestHostsDelayEachDestinationSeparately(t *testing.T) {
	t.Parallel()
	n, err := netns.NewNetwork(3)
	require.NoError(t, err)
	defer n.Close()
	n.AddRule(func(p netns.Packet) netns.Action {
		if p.To == n.Hosts[1] {
			return netns.Action{Delay: time.Hour}
		}
		return netns.Action{}
	})
	var far net.Conn
	require.NoError(t, n.Hosts[0].Enter(func() (err error) {
		far, err = net.Dial("udp4", "10.78.0.2:80")
		return err
	}))
	defer far.Close()
	_, err = far.Write([]byte{1})
	require.NoError(t, err)
	_, err = n.Hosts[0].Dial(t.Context(), "10.78.0.3:80")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
}
