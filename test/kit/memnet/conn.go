package memnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// keepAlive is how long an idle connection outlasts its peer's power, as by default in package net.
const keepAlive = 15 * time.Second

// A conn is one end of a connection. Network.mu guards its fields.
type conn struct {
	network *Network
	at      netip.AddrPort
	peer    *conn

	incoming                    []segment // in flight or unread
	outgoing                    outflow
	readDeadline, writeDeadline time.Time
	closed                      bool
	reset                       bool          // the closed peer has rejected a write
	changed                     chan struct{} // closed and replaced to wake the readers
}

// A segment is one write, or without data, the end of the stream.
type segment struct {
	data    []byte
	arrival time.Time
	holdUp  holdUp
}

func (n *Network) connect(from, to netip.AddrPort) (dialed, accepted *conn) {
	dialed = &conn{network: n, at: from, changed: make(chan struct{})}
	accepted = &conn{network: n, at: to, changed: make(chan struct{}), peer: dialed}
	dialed.peer = accepted
	return dialed, accepted
}

func (c *conn) Read(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for {
		if err := c.check(c.readDeadline); err != nil {
			return 0, opError("read", c.peer.at, err)
		}
		if c.hasArrived(0) {
			return c.take(b)
		}
		c.wait()
	}
}

// check returns why an operation with this deadline fails, or nil.
func (c *conn) check(deadline time.Time) error {
	switch {
	case c.closed:
		return net.ErrClosed
	case !deadline.IsZero() && time.Until(deadline) <= 0:
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (c *conn) delay() time.Duration { return c.network.delayOf(link{c.at.Addr(), c.peer.at.Addr()}) }

func (c *conn) isCut() bool { return c.network.cut[link{c.peer.at.Addr(), c.at.Addr()}] }

func (c *conn) hasArrived(i int) bool {
	return i < len(c.incoming) && !c.isCut() && time.Until(c.network.arrival(c.incoming[i])) <= 0
}

// take reads the segments that have arrived.
func (c *conn) take(b []byte) (n int, err error) {
	if c.incoming[0].data == nil {
		return 0, io.EOF
	}
	for n < len(b) && c.hasArrived(0) && c.incoming[0].data != nil {
		first := &c.incoming[0]
		copied := copy(b[n:], first.data)
		n += copied
		first.data = first.data[copied:]
		if len(first.data) == 0 {
			c.incoming = c.incoming[1:]
		}
	}
	return n, nil
}

// wait unlocks the network until a read might have another result.
func (c *conn) wait() {
	var deadline, arrival <-chan time.Time
	if !c.readDeadline.IsZero() {
		deadline = time.After(time.Until(c.readDeadline))
	}
	if !c.isCut() && len(c.incoming) > 0 {
		arrival = time.After(time.Until(c.network.arrival(c.incoming[0])))
	}
	changed, healed := c.changed, c.network.healed
	c.network.mu.Unlock()
	defer c.network.mu.Lock()
	select {
	case <-changed:
	case <-healed:
	case <-arrival:
	case <-deadline:
	}
}

func (c *conn) wake() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// Write succeeds once more after the peer's close has arrived, as in TCP.
func (c *conn) Write(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if err := c.check(c.writeDeadline); err != nil {
		return 0, opError("write", c.peer.at, err)
	}
	switch {
	case c.reset:
		return 0, opError("write", c.peer.at, syscall.EPIPE)
	case c.peer.closed:
		c.reject()
	case len(b) > 0:
		c.send(bytes.Clone(b), c.delay())
	}
	return len(b), nil
}

// reject is the closed peer's reaction to a write: the end arrives within a round trip.
func (c *conn) reject() {
	end := len(c.incoming) - 1
	c.reset = c.hasArrived(end)
	if latest := time.Now().Add(2 * c.delay()); c.incoming[end].arrival.After(latest) {
		c.incoming[end].arrival = latest
		c.wake()
	}
}

func (c *conn) send(data []byte, delay time.Duration) {
	c.peer.incoming = append(c.peer.incoming, segment{data, time.Now().Add(delay), c.holdUp(len(data))})
	c.peer.wake()
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return opError("close", c.peer.at, net.ErrClosed)
	}
	c.close()
	return nil
}

func (c *conn) close() {
	c.closed = true
	c.wake()
	if c.network.off[c.at.Addr()] {
		c.send(nil, keepAlive)
	} else {
		c.send(nil, c.delay())
	}
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.at) }
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.readDeadline = t
	c.wake()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.writeDeadline = t
	return nil
}
