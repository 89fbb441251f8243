package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport"
)

const (
	// gossipPacketMax is the size of the largest UDP packet.
	gossipPacketMax = 1 << 16
	// gossipStreamsMax limits concurrent incoming streams. Each is one short exchange, and a
	// cluster has a few per minute.
	gossipStreamsMax = 32
	// gossipTimeout limits one stream exchange, including the dial.
	gossipTimeout = 3 * time.Second
	// gossipPause is the delay after a temporary socket error.
	gossipPause = 50 * time.Millisecond
)

// A gossipTransport is memberlist's transport: a UDP and a TCP socket on the port above the node's.
// Unlike memberlist's own transport, it filters its input, limits the number of streams, and closes
// everything on Shutdown.
type gossipTransport struct {
	filter  *filter
	udp     *net.UDPConn
	tcp     *net.TCPListener
	refused func(from net.Addr, why error)

	packets chan *memberlist.Packet
	streams chan net.Conn

	ctx    context.Context // canceled by Shutdown, which closes all streams
	cancel context.CancelFunc
	loops  sync.WaitGroup
	slots  chan struct{} // semaphore for incoming streams

	advertised net.IP
	port       int
}

var _ memberlist.Transport = (*gossipTransport)(nil)

func listenGossip(address string, filter *filter, refused func(net.Addr, error)) (*gossipTransport, error) {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return nil, gossipInUse(address, err)
	}
	udp, err := net.ListenPacket("udp", tcp.Addr().String())
	if err != nil {
		_ = tcp.Close()
		return nil, gossipInUse(address, err)
	}
	t := &gossipTransport{
		filter: filter, udp: udp.(*net.UDPConn), tcp: tcp.(*net.TCPListener), refused: refused,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), slots: make(chan struct{}, gossipStreamsMax),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

func gossipInUse(address string, err error) error {
	return fmt.Errorf("cluster: gossip needs the port above the listen port, for TCP and UDP: %s: %w "+
		"(free it, listen on another port, or disable gossip)", address, err)
}

func (t *gossipTransport) start(advertised net.IP, port int) {
	t.advertised, t.port = advertised, port
	t.loops.Go(t.receive)
	t.loops.Go(t.accept)
}

func (t *gossipTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertised, t.port, nil
}

func (t *gossipTransport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address) // always an IP address, so there is no DNS lookup
	if err == nil {
		_, err = t.udp.WriteTo(b, to)
	}
	return time.Now(), err
}

func (t *gossipTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *gossipTransport) StreamCh() <-chan net.Conn { return t.streams }

func (t *gossipTransport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, min(timeout, gossipTimeout))
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return t.stream(c, false), nil
}

// Shutdown implements memberlist.Transport. It is idempotent.
func (t *gossipTransport) Shutdown() error {
	t.cancel()
	_ = t.udp.Close()
	_ = t.tcp.Close()
	t.loops.Wait()
	return nil
}

func (t *gossipTransport) receive() {
	buffer := make([]byte, gossipPacketMax)
	for t.ctx.Err() == nil {
		n, from, err := t.udp.ReadFrom(buffer)
		at := time.Now()
		if err != nil {
			wait.For(t.ctx, nil, gossipPause)
			continue
		}
		if err := t.filter.packet(buffer[:n]); err != nil {
			t.refused(from, err)
			continue
		}
		packet := &memberlist.Packet{Buf: append([]byte(nil), buffer[:n]...), From: from, Timestamp: at}
		select {
		case t.packets <- packet:
		case <-t.ctx.Done():
		}
	}
}

func (t *gossipTransport) accept() {
	var descriptors transport.Descriptors
	for t.ctx.Err() == nil {
		c, err := t.tcp.Accept()
		if err != nil {
			wait.For(t.ctx, nil, gossipPause)
			continue
		}
		if descriptors.Low() {
			_ = c.Close() // too many files are open; packets and outgoing streams still work
			continue
		}
		select {
		case t.slots <- struct{}{}:
		default:
			_ = c.Close()
			continue
		}
		select {
		case t.streams <- t.stream(c, true):
		case <-t.ctx.Done():
		}
	}
}

func (t *gossipTransport) stream(c net.Conn, incoming bool) net.Conn {
	return &gossipConn{
		Conn: c, transport: t, incoming: incoming, release: context.AfterFunc(t.ctx, func() { _ = c.Close() }),
	}
}

// A gossipConn is a stream whose input is filtered on the first Read.
type gossipConn struct {
	net.Conn
	transport *gossipTransport
	incoming  bool
	release   func() bool // reports whether the stream was open

	content io.Reader // the filtered input; memberlist is the only reader
	err     error
}

func (c *gossipConn) Read(b []byte) (int, error) {
	if c.content == nil && c.err == nil {
		c.content, c.err = c.transport.filter.stream(c.Conn, c.incoming)
		if errors.Is(c.err, errGossip) {
			c.transport.refused(c.RemoteAddr(), c.err)
		}
	}
	if c.err != nil {
		return 0, c.err
	}
	return c.content.Read(b)
}

func (c *gossipConn) Close() error {
	if c.release() && c.incoming {
		<-c.transport.slots
	}
	return c.Conn.Close()
}
