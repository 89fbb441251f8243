// Package tcpproxy relays TCP connections and injects faults into them.
//
// A Proxy can reset, refuse or freeze all of its connections. For finer faults, its handler passes
// a Hook, which sees each chunk of one connection. This one loses all responses:
//
//	p, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) {
//		c.Forward(server, func(chunk tcpproxy.Chunk) bool { return chunk.FromClient })
//	})
package tcpproxy

import (
	"net"
	"sync"
)

// A Proxy accepts connections and hands each to a handler. It is safe for concurrent use.
type Proxy struct {
	listener net.Listener
	running  sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	conns    map[*Conn]struct{}
	accepted int
	down     bool
	thawed   chan struct{} // nil unless frozen
}

// Listen starts a proxy. It calls handle in a new goroutine for each connection, and closes the
// connection when handle returns.
func Listen(address string, handle func(*Conn)) (*Proxy, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: listener, conns: make(map[*Conn]struct{})}
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.serve(newConn(p, client), handle)
		}
	})
	return p, nil
}

func (p *Proxy) serve(c *Conn, handle func(*Conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted++
	if p.down {
		c.Close()
		return
	}
	p.conns[c] = struct{}{}
	p.running.Go(func() {
		handle(c)
		c.Close()
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.conns, c)
	})
}

// Address returns the HOST:PORT for clients.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Accepted counts the connections so far, including those that arrived while the proxy was down.
func (p *Proxy) Accepted() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// Reset resets all current connections.
func (p *Proxy) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		c.Reset()
	}
}

// SetDown resets all connections and closes new ones immediately, or serves new ones again.
func (p *Proxy) SetDown(down bool) {
	p.mu.Lock()
	p.down = down
	p.mu.Unlock()
	if down {
		p.Reset()
	}
}

// SetFrozen holds back all chunks, even the ends of connections, or delivers them again.
func (p *Proxy) SetFrozen(frozen bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if frozen && p.thawed == nil {
		p.thawed = make(chan struct{})
	} else if !frozen && p.thawed != nil {
		close(p.thawed)
		p.thawed = nil
	}
}

func (p *Proxy) awaitThaw(canceled <-chan struct{}) {
	p.mu.Lock()
	thawed := p.thawed
	p.mu.Unlock()
	if thawed != nil {
		select {
		case <-thawed:
		case <-canceled:
		}
	}
}

// StopListening frees the address. Current connections continue.
func (p *Proxy) StopListening() { _ = p.listener.Close() }

// Close stops listening, resets all connections, and waits for their handlers. It is idempotent.
func (p *Proxy) Close() {
	p.StopListening()
	p.SetDown(true)
	p.running.Wait()
}
