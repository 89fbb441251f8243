package transport

import (
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport/usage"
)

// acceptLoop accepts connections until the port is closed.
func (p *Port) acceptLoop() {
	for failures := 0; ; {
		nc, err := p.socket.Accept()
		switch {
		case err == nil:
			failures = 0
			p.accepted.Add(1)
			if c := p.newConn(nc); p.addPending(c) {
				p.work.Go(func() {
					defer p.panics.Contain("any", func() { _ = c.Close() })
					p.route(c)
				})
			}
		case p.open.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default: // a temporary error, for example no free file descriptor
			if failures == 0 {
				p.options.Logger.Warn("cannot accept connections", "address", p.Addr(), "error", err)
			}
			wait.For(p.open, nil, wait.Backoff(failures, acceptPauseMin, acceptPauseMax))
			failures++
		}
	}
}

func (p *Port) newConn(nc net.Conn) *conn {
	c := &conn{replay: replay{Conn: nc}, socket: nc, port: p, address: usage.AddressOf(nc.RemoteAddr()), level: p.descriptors.level()}
	c.usage = p.usage.Open(c.address, func() { p.pending.remove(c) })
	return c
}

// addPending adds c to the pending connections, or closes it and returns false. When descriptors
// are scarce, c replaces the oldest pending connection, so that unidentified connections cannot use
// up the descriptors that are reserved for nodes and for this node's files.
func (p *Port) addPending(c *conn) bool {
	limit := p.options.pendingMax
	if c.level != levelNormal {
		limit = 1
		p.warnDescriptorsLow()
	}
	evicted := p.pending.add(c, limit)
	if evicted != nil {
		evicted.evict()
	}
	switch {
	case evicted == c:
		return false
	case evicted != nil:
		p.evicted.Add(1)
	case c.level == levelCritical:
		p.refused.Add(1)
		_ = c.Close()
		return false
	}
	return true
}

// evictFor closes the oldest pending connection other than c, so that the client connection c can
// keep its descriptor. It returns false if there is none to close.
func (p *Port) evictFor(c *conn) bool {
	if c.level == levelCritical {
		return false
	}
	evicted := p.pending.evictOldestExcept(c)
	if evicted == nil {
		return false
	}
	p.evicted.Add(1)
	evicted.evict()
	return true
}

func (p *Port) warnDescriptorsLow() {
	if now := time.Now(); now.Sub(p.lastWarning) > descriptorWarningInterval {
		p.lastWarning = now
		p.options.Logger.Warn("clients are refused: the process is near its limit of open files", "address", p.Addr())
	}
}

// route detects the protocol of c and passes c to its listener, or refuses it. With credentials, it
// does so within TLS.
func (p *Port) route(c *conn) {
	l := p.sniff(c)
	if p.options.Credentials != nil && l != nil {
		if l.protocol.Name != TLS.Name {
			p.refused.Add(1)
			refuse(c, l.protocol, l.protocol.InClear, codeFailedPrecondition)
			return
		}
		alpn, err := p.secure(c)
		if err != nil {
			p.refused.Add(1)
			_ = c.Close()
			return
		}
		if l = p.sniff(c); l != nil && !l.protocol.negotiatedBy(alpn) {
			l = nil
		}
	}
	if l == nil {
		p.unknown.Add(1)
		_ = c.Close()
		return
	}
	if !p.dispatch(c, l) {
		p.refused.Add(1)
		refuse(c, l.protocol, l.protocol.Refusal, codeUnavailable)
	}
}

// sniff reads the first bytes of c and returns the listener of its protocol, or nil if the protocol
// is unknown or does not become clear in time.
func (p *Port) sniff(c *conn) *protocolListener {
	if c.SetReadDeadline(time.Now().Add(p.options.sniffTimeout)) != nil {
		return nil
	}
	for size := 0; size < len(c.sniffed); {
		n, err := c.Conn.Read(c.sniffed[size:])
		size += n
		if l, decided := classify(c.sniffed[:size], p.known()); decided {
			c.unread = c.sniffed[:size]
			return l
		}
		if err != nil {
			return nil
		}
	}
	return nil
}

// dispatch passes c to listener l. A client connection then stops being pending, if the quota of its address
// has room. Otherwise it stays pending until a request on it finds room: that may be of an operator, or of an
// identity that has a quota of its own. That of a node stays pending until the handshake is complete.
// dispatch returns false, and c is still pending, if nobody accepts it.
func (p *Port) dispatch(c *conn, l *protocolListener) bool {
	if c.SetReadDeadline(time.Time{}) != nil {
		return false
	}
	if l.protocol.Name == Node.Name {
		return l.enqueue(c, func() bool { return true })
	}
	if c.level != levelNormal && !p.evictFor(c) {
		return false
	}
	return l.enqueue(c, func() bool {
		_ = c.usage.Admit(c.address, usage.Urgent)
		return true
	})
}

// A replay is a connection from which the port has read to detect the protocol. Read returns that again.
type replay struct {
	net.Conn
	mu     sync.Mutex // guards unread; never held across I/O
	unread []byte     // read by the port and not yet returned by Read
}

// conn is an accepted connection.
type conn struct {
	replay           // of the socket, or of TLS on it
	socket  net.Conn // never changes, so that any goroutine can close it
	port    *Port
	address string             // see usage.AddressOf
	usage   *usage.Conn        // counted from the time on when it is no longer pending; never for a node
	level   descriptorLevel    // descriptors of this process when it was accepted
	sniffed [SniffSizeMax]byte // the memory of unread

	closeOnce sync.Once
}

// Usage is what the connection uses of the quotas of its client.
func (c *conn) Usage() *usage.Conn { return c.usage }

// Read returns the bytes that the port has read, then those that follow.
func (c *replay) Read(b []byte) (int, error) {
	c.mu.Lock()
	if n := copy(b, c.unread); n > 0 {
		c.unread = c.unread[n:]
		c.mu.Unlock()
		return n, nil
	}
	c.mu.Unlock()
	return c.Conn.Read(b)
}

// Close closes the connection and removes it from the port's counts. Further calls return
// net.ErrClosed.
func (c *conn) Close() error {
	err := net.ErrClosed
	c.closeOnce.Do(func() {
		c.port.pending.remove(c) // still pending if its protocol is unknown or its handshake failed
		c.usage.Close()
		err = c.Conn.Close()
	})
	return err
}

// evict closes a connection that is no longer pending, while another goroutine may do a handshake on
// it, or serve it. It sends nothing.
func (c *conn) evict() {
	c.closeOnce.Do(func() {
		c.usage.Close()
		_ = c.socket.Close()
	})
}

// CloseWrite closes the sending direction. It returns errors.ErrUnsupported if the connection
// cannot do that.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// pendingConns are the connections of unidentified peers, oldest first: the protocol is not known
// yet, or a node has not completed the handshake.
type pendingConns struct {
	mu     sync.Mutex // guards the fields below; never held across I/O
	closed bool
	order  []*conn
	// ofAddress is how many of them each address has; none is 0.
	ofAddress map[string]int
}

// add adds c and returns the connection that the caller must close: if limit was reached, the oldest one of
// an address with at least as many as the average, so that a flood from one address closes its own; c itself
// after closeAll, else nil.
func (p *pendingConns) add(c *conn, limit int) (evicted *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return c
	}
	if len(p.order) >= limit {
		evicted = p.takeLocked(slices.IndexFunc(p.order, func(c *conn) bool {
			return p.ofAddress[c.address]*len(p.ofAddress) >= len(p.order)
		}))
	}
	p.appendLocked(c)
	return evicted
}

// renew makes c the youngest, because its peer has done its part of a handshake. Otherwise a flood of
// new connections would close each just before its handshake is complete.
func (p *pendingConns) renew(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.order, c); i >= 0 {
		p.appendLocked(p.takeLocked(i))
	}
}

// evictOldestExcept removes and returns the oldest connection other than c, or nil if there is
// none. The caller must close it.
func (p *pendingConns) evictOldestExcept(c *conn) (evicted *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.order, func(other *conn) bool { return other != c }); i >= 0 {
		return p.takeLocked(i)
	}
	return nil
}

func (p *pendingConns) takeLocked(i int) *conn {
	c := p.order[i]
	p.order = slices.Delete(p.order, i, i+1)
	if p.ofAddress[c.address]--; p.ofAddress[c.address] == 0 {
		delete(p.ofAddress, c.address)
	}
	return c
}

func (p *pendingConns) appendLocked(c *conn) {
	if p.ofAddress == nil {
		p.ofAddress = make(map[string]int)
	}
	p.ofAddress[c.address]++
	p.order = append(p.order, c)
}

// remove removes c and reports whether it was pending. If it was not, another goroutine has removed
// it and closes it.
func (p *pendingConns) remove(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.order, c)
	if i >= 0 {
		p.takeLocked(i)
	}
	return i >= 0
}

// closeAll closes all pending connections. After it, add rejects every connection.
func (p *pendingConns) closeAll() {
	p.mu.Lock()
	all := p.order
	p.closed, p.order = true, nil
	p.mu.Unlock()
	for _, c := range all {
		c.evict()
	}
}
