package transport

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport/internal/gate"
)

// oneSlot returns options for a port with TLS whose certificate is valid in virtual time too.
func oneSlot(t *testing.T) Options {
	own, err := certs.Fleet{Key: []byte("a key that has thirty-two bytes or more")}.Node("a")
	require.NoError(t, err)
	return Options{Credentials: own, slots: 1}
}

// occupy takes the port's only slot.
func occupy(p *Port) *gate.Task {
	task, _ := p.gate.Join(gate.Client, "", func() {})
	task.Wait()
	return task
}

// sendHello sends a client's TLS hello, and reads nothing.
func sendHello(t *testing.T, p *Port, nc net.Conn) net.Conn {
	require.ErrorIs(t, tls.Client(&onlyWrites{nc}, p.Credentials().Call("")).Handshake(), io.EOF)
	return nc
}

// startPing starts a client that sends a Redis command, and returns once it is blocked or done.
func startPing(nc net.Conn, config *tls.Config) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := io.WriteString(tls.Client(nc, config), "PING\r\n")
		done <- err
	}()
	synctest.Wait()
	return done
}

func TestLongQueueIsReportedAndTimesOutNoClient(t *testing.T) {
	withPipePort(t, oneSlot(t), func(t *testing.T, p *Port, l *pipeListener) {
		p.Listener(RESP)
		delay := func(d time.Duration) {
			busy := occupy(p)
			done := startPing(l.dial(), p.Credentials().Call(""))
			time.Sleep(d)
			require.Equal(t, 1, p.Stats().Queued)
			busy.Leave()
			require.NoError(t, <-done)
		}
		for _, d := range []time.Duration{4 * SniffTimeout, delayMin} {
			delay(delayMin / 2)
			require.Empty(t, p.Overload())
			delay(d)
			time.Sleep(overloadMemory - time.Second)
			require.Contains(t, p.Overload(), fmt.Sprint("delayed: 1, by up to ", d))
			time.Sleep(time.Second)
		}
		require.EqualValues(t, 2, p.Stats().Delayed)
	})
}

func TestClosedConnectionLeavesTheQueue(t *testing.T) {
	o := oneSlot(t)
	o.pendingMax = 1
	withPipePort(t, o, func(t *testing.T, p *Port, l *pipeListener) {
		occupy(p)
		for _, end := range []func(net.Conn){
			func(nc net.Conn) { _ = nc.Close() },
			func(nc net.Conn) { _, _ = io.WriteString(nc, "\x15\x03\x03\x00\x02\x01\x00") }, // an alert
			func(net.Conn) { _ = l.dial().Close() },                                         // evicts it
			func(net.Conn) { _ = p.Close() },
		} {
			nc := sendHello(t, p, l.dial())
			synctest.Wait()
			require.Equal(t, 1, p.Stats().Queued)
			end(nc)
			synctest.Wait()
			require.Zero(t, p.Stats().Queued)
		}
		require.Equal(t, Stats{Accepted: 5, Abandoned: 2, Evicted: 1, Unknown: 1}, p.Stats())
		require.Contains(t, p.Overload(), "dropped: 1")
	})
}

// One stranger does not read the node's response, and another does not respond to it.
func TestStalledHandshakeHoldsNoSlot(t *testing.T) {
	withPipePort(t, oneSlot(t), func(t *testing.T, p *Port, l *pipeListener) {
		p.Listener(RESP)
		sendHello(t, p, l.dial())
		go timeUntilClosed(sendHello(t, p, l.dial()))
		synctest.Wait()
		done := startPing(l.dial(), p.Credentials().Call(""))
		require.Zero(t, p.Stats().Queued)
		require.NoError(t, <-done)
	})
}

func TestVerifyingACertificateNeedsASlot(t *testing.T) {
	withPipePort(t, oneSlot(t), func(t *testing.T, p *Port, l *pipeListener) {
		p.Listener(RESP)
		var busy *gate.Task
		config := p.Credentials().Call("")
		config.VerifyConnection = func(tls.ConnectionState) error {
			busy = occupy(p)
			return nil
		}
		done := startPing(l.dial(), config)
		require.Equal(t, 1, p.Stats().Queued)
		time.Sleep(2 * SniffTimeout)
		busy.Leave()
		require.NoError(t, <-done)
	})
}

// A node needs a slot too, but clients neither evict it nor get the slot before it.
func TestNodeGetsThroughAFloodOfClients(t *testing.T) {
	o := oneSlot(t)
	o.pendingMax = 4
	withPipePort(t, o, func(t *testing.T, p *Port, l *pipeListener) {
		busy := occupy(p)
		client, _ := p.gate.Join(gate.Client, "", func() {}) // keeps the slot once it has it
		defer client.Leave()
		node := l.dial()
		require.ErrorIs(t, tls.Client(&onlyWrites{node}, p.Credentials().CallNode()).Handshake(), io.EOF)
		synctest.Wait()
		require.Equal(t, 2, p.Stats().Queued)
		for range 3 * o.pendingMax {
			sendHello(t, p, l.dial())
		}
		busy.Leave()
		require.NoError(t, node.SetReadDeadline(time.Now().Add(time.Millisecond)))
		_, err := node.Read(make([]byte, 1))
		require.NoError(t, err)
	})
}

func TestNewConnectionsAreNotSingledOutForEviction(t *testing.T) {
	for flood, address := range map[string]func(int) string{
		"clients": func(i int) string { return fmt.Sprint("host", i) },
		"nodes":   func(int) string { return "member" },
	} {
		var p pendingConns
		for i := range 8 {
			c := &conn{address: address(i)}
			c.claimsNode.Store(flood == "nodes")
			p.add(c, 8)
		}
		for range 4 {
			oldest := p.order[0]
			require.Same(t, oldest, p.add(&conn{address: "member"}, 8), flood)
		}
	}
}

func TestAcceptLoopPausesAfterEachBurst(t *testing.T) {
	withPipePort(t, Options{}, func(t *testing.T, _ *Port, l *pipeListener) {
		perInstant := make(map[time.Time]int)
		for range 3 * acceptBurst {
			_ = l.dial().Close()
			perInstant[time.Now()]++
		}
		require.Len(t, perInstant, 3)
	})
}
