package transport

import (
	"net"
	"sync"
)

// protocolListener is the net.Listener for the connections of one protocol on a port.
type protocolListener struct {
	protocol Protocol
	addr     net.Addr
	queue    chan *conn // closed by Close

	mu      sync.Mutex // guards the fields below; never held across I/O
	active  bool
	closed  bool
	refusal string
}

func newProtocolListener(p Protocol, addr net.Addr) *protocolListener {
	return &protocolListener{protocol: p, addr: addr, queue: make(chan *conn, ListenerBacklog), refusal: p.Refusal}
}

// activate marks the protocol as served. Until then, its connections are refused.
func (l *protocolListener) activate() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.active = true
	return l
}

func (l *protocolListener) currentRefusal() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusal
}

func (l *protocolListener) isActive() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active
}

// enqueue passes c to Accept if claim returns true. It returns false, without calling claim, if the
// listener is inactive, closed or full.
func (l *protocolListener) enqueue(c *conn, claim func() bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.active || l.closed || len(l.queue) == cap(l.queue) {
		return false
	}
	if claim() {
		l.queue <- c // does not block: only enqueue adds to the queue, with l.mu held
	}
	return true
}

// Accept returns the next connection. It returns net.ErrClosed after Close.
func (l *protocolListener) Accept() (net.Conn, error) {
	if c, open := <-l.queue; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

// Close makes Accept return and closes the connections that are still in the queue. Later
// connections of this protocol are refused. The port and its other listeners continue.
func (l *protocolListener) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return net.ErrClosed
	}
	l.closed = true
	close(l.queue)
	l.mu.Unlock()
	for c := range l.queue {
		_ = c.Close()
	}
	return nil
}

// Addr returns the address of the port.
func (l *protocolListener) Addr() net.Addr { return l.addr }
