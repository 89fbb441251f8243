package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/transport/internal/gate"
)

// errAbandoned means that a connection was closed before the node got to its handshake.
var errAbandoned = errors.New("closed while its TLS handshake was queued")

// A gatedConn is the socket beneath TLS. From the peer's hello to the end of the handshake, TLS
// runs only with a slot of the port's gate. The socket is used only without one, so that a peer
// that stalls delays no other.
type gatedConn struct {
	replay
	conn     *conn
	deadline time.Time // of the handshake; time in the queue does not count
	grpc     bool      // the peer offers no other protocol

	task   *gate.Task // not nil while TLS computes
	unsent []byte     // written during the task
}

// begin waits for the handshake's first task.
func (g *gatedConn) begin(hello *tls.ClientHelloInfo) error {
	g.grpc = slices.Equal(hello.SupportedProtos, []string{pki.ProtocolGRPC})
	g.conn.claimsNode.Store(pki.IsNode(hello))
	return g.enter(gate.Client)
}

// Read gives up the slot, if there is one, until the peer has sent something.
func (g *gatedConn) Read(b []byte) (int, error) {
	if g.task == nil {
		return g.replay.Read(b)
	}
	if err := g.flush(); err != nil {
		return 0, err
	}
	n, err := g.replay.Read(b)
	if n == 0 && err != nil {
		return 0, err
	}
	if err := g.enter(gate.Begun); err != nil {
		return 0, err
	}
	return n, nil
}

// Write buffers during a task. It cannot end the task instead: after a HelloRetryRequest, TLS
// computes without reading if the peer has sent both hellos at once.
func (g *gatedConn) Write(b []byte) (int, error) {
	if g.task == nil {
		return g.Conn.Write(b)
	}
	g.unsent = append(g.unsent, b...)
	return len(b), nil
}

// enter waits for a slot. If the peer has left, it closes the socket and returns errAbandoned.
func (g *gatedConn) enter(class gate.Class) error {
	port, joined, first := g.conn.port, time.Now(), class != gate.Begun
	if g.conn.claimsNode.Load() {
		class = gate.Node
	}
	_ = g.SetDeadline(time.Time{}) // fails only if the next read does too
	task, queued := port.gate.Join(class, g.conn.address, g.interrupt)
	g.task = task
	left := first && queued && !g.watch()
	if !left {
		task.Wait()
		// Later, a peer might have sent a request or an alert before closing its side. But a gRPC
		// client that has closed wants nothing.
		left = (first || g.grpc) && hasHungUp(g.Conn)
	}
	waited := time.Since(joined)
	if first && queued && waited >= delayMin {
		port.delayed.Add(1)
		port.overload.recordDelay(waited)
	}
	if left {
		g.leave()
		_ = g.Close() // or TLS would send an alert
		return errAbandoned
	}
	if first {
		port.pending.renew(g.conn)
	}
	g.deadline = g.deadline.Add(waited)
	_ = g.SetDeadline(g.deadline)
	return nil
}

// watch reads until interrupt is called, and returns true. It returns false as soon as either side
// closes the connection, or the peer sends more than it may before the node has responded.
func (g *gatedConn) watch() bool {
	early := make([]byte, earlySizeMax+1)
	n, err := io.ReadFull(g.Conn, early)
	g.unread = slices.Concat(g.unread, early[:n])
	return errors.Is(err, os.ErrDeadlineExceeded)
}

func (g *gatedConn) interrupt() { _ = g.SetReadDeadline(time.Unix(1, 0)) }

func (g *gatedConn) leave() {
	if g.task != nil {
		g.task.Leave()
		g.task = nil
	}
}

// flush ends the task, and sends what TLS has written during it.
func (g *gatedConn) flush() (err error) {
	g.leave()
	if len(g.unsent) > 0 {
		_, err = g.Conn.Write(g.unsent)
		g.unsent = nil
	}
	return err
}
