package transport

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/rawtcp"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport/internal/clientcerts"
	"github.com/lockd-io/lockd/transport/internal/gate"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// acceptLoop accepts connections until the port is closed.
func (p *Port) acceptLoop() {
	for failures := 0; ; {
		nc, err := p.socket.Accept()
		switch {
		case err == nil:
			failures = 0
			accepted := p.accepted.Add(1)
			if c := p.newConn(rawtcp.Wrap(nc)); p.addPending(c) {
				p.work.Go(func() {
					defer p.panics.Contain("any", func() { _ = c.Close() })
					p.route(c)
				})
			}
			if accepted%acceptBurst == 0 {
				if isBacklogFull(p.socket) {
					p.overload.record()
				}
				gate.Pause()
			}
		case p.open.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default: // a temporary error, such as running out of file descriptors
			if failures == 0 {
				p.options.Logger.Warn("cannot accept connections", "address", p.Addr(), "error", err)
			}
			wait.For(p.open, nil, wait.Backoff(failures, acceptPauseMin, acceptPauseMax))
			failures++
		}
	}
}

func (p *Port) newConn(nc net.Conn) *conn {
	c := &conn{
		replay: replay{Conn: nc}, socket: nc, port: p, address: usage.AddressOf(nc.RemoteAddr()),
		level: p.descriptors.level(),
	}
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
		if c.level == levelNormal {
			p.overload.recordEviction()
		}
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
		p.options.Logger.Warn("refusing clients: the process is near its open file limit", "address", p.Addr())
	}
}

// route detects c's protocol and passes c to its listener, or rejects it. With credentials, it does
// so inside TLS.
func (p *Port) route(c *conn) {
	l := p.sniff(c)
	if p.options.Credentials != nil && l != nil {
		if l.protocol.Name != TLS.Name {
			p.refused.Add(1)
			refuse(c, l.protocol, p.plaintextRefusal(l.protocol), codeFailedPrecondition, nil)
			return
		}
		alpn, err := p.secure(c)
		if err != nil {
			if !errors.Is(err, errAbandoned) {
				p.refused.Add(1)
			} else if p.pending.remove(c) { // otherwise the port has closed it
				p.abandoned.Add(1)
			}
			_ = c.Close()
			return
		}
		l = p.sniff(c)
		if l != nil && !l.protocol.negotiatedBy(alpn) {
			l = nil
		}
	}
	if l == nil {
		p.unknown.Add(1)
		_ = c.Close()
		return
	}
	starting := !l.isActive()
	if !p.dispatch(c, l) {
		p.refused.Add(1)
		refuse(c, l.protocol, l.currentRefusal(), codeUnavailable, func() bool { return starting && l.isActive() })
	}
}

// sniff reads the first bytes of c and returns its protocol's listener, or nil if the protocol is
// unknown or not identified in time.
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

// dispatch passes c to listener l. A client connection stops being pending if its address has quota
// left. Otherwise it stays pending until one of its requests is admitted, which might be an
// operator's or come from an identity with its own quota. A node connection stays pending until its
// handshake completes. If the listener does not accept c, dispatch returns false and c is still
// pending.
func (p *Port) dispatch(c *conn, l *protocolListener) bool {
	if c.SetReadDeadline(time.Time{}) != nil {
		return false
	}
	if l.protocol.Name == Node.Name {
		c.claimsNode.Store(true)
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

// A replay is a connection whose Read first returns the bytes consumed by protocol detection.
type replay struct {
	net.Conn
	mu     sync.Mutex // guards unread; never held across I/O
	unread []byte     // read by the port and not yet returned by Read
}

// conn is an accepted connection.
type conn struct {
	replay           // wraps the socket, or the TLS connection on it
	socket  net.Conn // never changes, so that any goroutine can close it
	port    *Port
	address string             // see usage.AddressOf
	usage   *usage.Conn        // charged once it is no longer pending; never for a node
	level   descriptorLevel    // the process's level when it was accepted
	sniffed [SniffSizeMax]byte // backing array for unread

	claimsNode  atomic.Bool // by ALPN or by its first bytes; unverified
	certificate clientcerts.Conn
	closeOnce   sync.Once
}

// Usage returns the connection's share of its client's quotas.
func (c *conn) Usage() *usage.Conn { return c.usage }

// Read returns the sniffed bytes, and then the rest of the stream.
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

// Read passes the turnstile afterwards, because handling the bytes is most of the work.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.replay.Read(b)
	c.yield()
	return n, err
}

// Write passes the turnstile first.
func (c *conn) Write(b []byte) (int, error) {
	c.yield()
	return c.Conn.Write(b)
}

// yield makes a client wait for its turn, so that many of them cannot keep Raft from running.
func (c *conn) yield() {
	if !c.claimsNode.Load() {
		c.port.turnstile.Pass()
	}
}

// Close closes the connection and removes it from the port's counts. Further calls return
// net.ErrClosed.
func (c *conn) Close() error {
	err := net.ErrClosed
	c.closeOnce.Do(func() {
		c.port.pending.remove(c) // still pending if its protocol is unknown or its handshake failed
		c.usage.Close()
		c.port.certificates.Closed(&c.certificate)
		err = c.Conn.Close()
	})
	return err
}

// evict closes a connection that was removed from the pending list. Another goroutine might be
// handshaking on it or serving it. It sends nothing.
func (c *conn) evict() {
	c.closeOnce.Do(func() {
		c.usage.Close()
		c.port.certificates.Closed(&c.certificate)
		_ = c.socket.Close()
	})
}

// CloseWrite half-closes the connection, or returns errors.ErrUnsupported.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// pendingConns holds the connections of unidentified peers, oldest first: the protocol is not known
// yet, or a node has not completed the handshake.
type pendingConns struct {
	mu     sync.Mutex // guards the fields below; never held across I/O
	closed bool
	order  []*conn
	// perAddress counts them by address, and has no zero entries.
	perAddress map[string]int
}

// add adds c and returns a connection that the caller must close, or nil. There is one at the
// limit. After closeAll, it is c itself.
func (p *pendingConns) add(c *conn, limit int) (evicted *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return c
	}
	if len(p.order) >= limit {
		evicted = p.takeLocked(p.victimLocked())
	}
	p.appendLocked(c)
	return evicted
}

// victimLocked returns the index of the oldest connection from an address with at least the average
// count, so that a flood from one address evicts its own connections. The average is rounded down,
// or a member's few streams would stand out among clients with an address each.
//
// Nodes are spared if a connection in the older half can go instead. If they always were, strangers
// that claim to be nodes would make each new connection evict the previous one.
func (p *pendingConns) victimLocked() int {
	average := len(p.order) / len(p.perAddress)
	isBusy := func(c *conn) bool { return p.perAddress[c.address] >= average }
	isBusyClient := func(c *conn) bool { return !c.claimsNode.Load() && isBusy(c) }
	if i := slices.IndexFunc(p.order[:len(p.order)/2], isBusyClient); i >= 0 {
		return i
	}
	return slices.IndexFunc(p.order, isBusy)
}

// renew moves c to the back of the eviction order, because its peer has done its part of a
// handshake. Otherwise a flood of new connections would evict each one just before its handshake
// completes.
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
	p.perAddress[c.address]--
	if p.perAddress[c.address] == 0 {
		delete(p.perAddress, c.address)
	}
	return c
}

func (p *pendingConns) appendLocked(c *conn) {
	if p.perAddress == nil {
		p.perAddress = make(map[string]int)
	}
	p.perAddress[c.address]++
	p.order = append(p.order, c)
}

// remove removes c and reports whether it was pending. If not, another goroutine has removed it and
// will close it.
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
