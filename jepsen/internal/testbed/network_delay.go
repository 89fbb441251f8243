//go:build linux

package testbed

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A delayProxy forwards a host's outgoing connections to nodes, with a constant delay.
type delayProxy struct {
	net      *network
	host     int
	delay    time.Duration
	listener net.Listener

	mu     sync.Mutex // guards the fields below
	closed bool
	conns  map[net.Conn]bool
}

// startDelayProxy starts a proxy on a host. It receives connections once a rule redirects them.
func (w *network) startDelayProxy(host int, delay time.Duration) (*delayProxy, error) {
	d := &delayProxy{net: w, host: host, delay: delay, conns: make(map[net.Conn]bool)}
	err := w.onHost(host, func() (err error) {
		d.listener, err = net.Listen("tcp4", "0.0.0.0:0")
		return err
	})
	if err != nil {
		return nil, err
	}
	go d.serve()
	return d, nil
}

func (d *delayProxy) port() int { return d.listener.Addr().(*net.TCPAddr).Port }

func (d *delayProxy) close() {
	_ = d.listener.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for conn := range d.conns {
		_ = conn.Close()
	}
}

// track registers a connection, to be closed with the proxy. If the proxy is closed
// already, it closes the connection.
func (d *delayProxy) track(conn net.Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		_ = conn.Close()
		return
	}
	d.conns[conn] = true
}

func (d *delayProxy) untrack(conn net.Conn) {
	_ = conn.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.conns, conn)
}

func (d *delayProxy) serve() {
	for {
		conn, err := d.listener.Accept()
		if err != nil {
			return
		}
		go d.forward(conn.(*net.TCPConn))
	}
}

func (d *delayProxy) forward(from *net.TCPConn) {
	d.track(from)
	defer d.untrack(from)
	target, err := originalDestination(from)
	if err != nil {
		return
	}
	var to net.Conn
	err = d.net.onHost(d.host, func() (err error) {
		ctx, done := context.WithTimeout(context.Background(), 5*time.Second)
		defer done()
		dialer := net.Dialer{Control: markSocket}
		to, err = dialer.DialContext(ctx, "tcp4", target.String())
		return err
	})
	if err != nil {
		return
	}
	d.track(to)
	defer d.untrack(to)
	back := make(chan struct{})
	go func() {
		defer close(back)
		copyDelayed(from, to, d.delay)
	}()
	copyDelayed(to, from, d.delay)
	<-back
}

// copyDelayed copies until either end is closed, and then closes both.
func copyDelayed(to, from net.Conn, delay time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	pieces := make(chan piece, 1024)
	go func() {
		defer close(pieces)
		for {
			buffer := make([]byte, 16<<10)
			n, err := from.Read(buffer)
			if n > 0 {
				pieces <- piece{buffer[:n], time.Now().Add(delay)}
			}
			if err != nil {
				return
			}
		}
	}()
	for p := range pieces {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.bytes); err != nil {
			break
		}
	}
	_, _ = to.Close(), from.Close()
	for range pieces { // drain until the reader sees the close
	}
}

// originalDestination returns the address that was dialed before the redirect.
func originalDestination(conn *net.TCPConn) (at netip.AddrPort, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return at, err
	}
	const option = 80 // SO_ORIGINAL_DST from linux/netfilter_ipv4.h; yields a sockaddr_in
	failed := raw.Control(func(fd uintptr) {
		var address *unix.IPv6Mreq
		if address, err = unix.GetsockoptIPv6Mreq(int(fd), unix.SOL_IP, option); err == nil {
			b := address.Multiaddr
			at = netip.AddrPortFrom(netip.AddrFrom4([4]byte(b[4:8])), uint16(b[2])<<8|uint16(b[3]))
		}
	})
	if failed != nil {
		return at, failed
	}
	return at, err
}

// markSocket exempts the proxy's own connection from the redirect.
func markSocket(_, _ string, raw syscall.RawConn) (err error) {
	failed := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, proxyMark)
	})
	if failed != nil {
		return failed
	}
	return err
}

// canRedirect returns an error if this kernel does not redirect connections to a proxy.
func canRedirect(r *Rig) error {
	var target net.Listener
	err := r.net.onHost(0, func() (err error) {
		target, err = net.Listen("tcp4", r.net.address(0)+":"+port)
		return err
	})
	if err != nil {
		return err
	}
	defer target.Close()
	go func() {
		if conn, err := target.Accept(); err == nil {
			_, _ = io.WriteString(conn, "?")
			_ = conn.Close()
		}
	}()
	d, err := r.net.startDelayProxy(0, time.Millisecond)
	if err != nil {
		return err
	}
	defer d.close()
	remove, err := r.net.addRules(rules{redirects: map[int]int{0: d.port()}})
	if err != nil {
		return err
	}
	defer func() { _ = remove() }()
	return r.net.onHost(0, func() error {
		conn, err := net.DialTimeout("tcp4", target.Addr().String(), time.Second)
		if err != nil {
			return err
		}
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		_, err = conn.Read(make([]byte, 1))
		return err
	})
}
