package memnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// backlog is how many connections can wait for Accept, as on Linux.
const backlog = 4096

// A Host listens and dials at one IP address. It implements transport.Network.
type Host struct {
	network *Network
	ip      netip.Addr
}

// Address returns a new IP:PORT of this host, at which nothing listens yet.
func (h Host) Address() string {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	return netip.AddrPortFrom(h.ip, h.network.nextPort()).String()
}

// Listen opens a port at this host's address. Port 0 picks a new one.
func (h Host) Listen(address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		at = netip.AddrPortFrom(at.Addr(), n.nextPort())
	}
	switch {
	case at.Addr() != h.ip:
		return nil, opError("listen", at, syscall.EADDRNOTAVAIL)
	case n.listeners[at] != nil:
		return nil, opError("listen", at, syscall.EADDRINUSE)
	}
	n.listeners[at] = &listener{n, at, make(chan *conn, backlog)}
	return n.listeners[at], nil
}

// Dial connects to HOST:PORT, which takes a round trip. It waits while either direction is cut.
func (h Host) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := h.resolve(ctx, address)
	if err != nil {
		return nil, err
	}
	n := h.network
	if err := n.roundTrip(ctx, link{h.ip, to.Addr()}); err != nil {
		return nil, opError("dial", to, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	if l == nil || len(l.queue) == backlog {
		return nil, opError("dial", to, syscall.ECONNREFUSED)
	}
	dialed, accepted := n.connect(netip.AddrPortFrom(h.ip, n.nextPort()), to)
	l.queue <- accepted
	return dialed, nil
}

func (n *Network) roundTrip(ctx context.Context, over link) error {
	n.mu.Lock()
	delay := n.delayOf(over)
	n.mu.Unlock()
	for {
		select {
		case <-time.After(2 * delay):
		case <-ctx.Done():
			return ctx.Err()
		}
		n.mu.Lock()
		cut := n.cut[over] || n.cut[over.reverse()] || n.gray[over].dropsDials
		healed := n.healed
		n.mu.Unlock()
		if !cut {
			return nil
		}
		select {
		case <-healed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

type listener struct {
	network *Network
	at      netip.AddrPort
	queue   chan *conn // closed by Close
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l *listener) Accept() (net.Conn, error) {
	if c, open := <-l.queue; open {
		return c, nil
	}
	return nil, opError("accept", l.at, net.ErrClosed)
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.at] != l {
		return opError("close", l.at, net.ErrClosed)
	}
	delete(l.network.listeners, l.at)
	close(l.queue)
	for c := range l.queue {
		c.close()
	}
	return nil
}

func opError(op string, at netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: err}
}
