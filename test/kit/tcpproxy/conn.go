package tcpproxy

import (
	"bufio"
	"context"
	"io"
	"net"
	"sync"
)

// chunkSizeMax is large enough that a request or response on loopback is usually one chunk.
const chunkSizeMax = 64 << 10

// A Chunk is the result of one read from either side of a connection.
type Chunk struct {
	Data       []byte // valid until the hook returns
	FromClient bool
	End        bool // that side has closed or failed, and Data is empty; forwarding it closes both
}

// A Hook reports whether to forward a chunk. It can also delay the chunk by blocking, or act on the
// connection. It sees each direction in order, but the two directions concurrently.
type Hook func(Chunk) bool

// A Conn is a client's connection to a proxy and, after Dial, the proxy's connection to a server.
// A handler may write to either side at any time. Until Relay it may also read, through the
// buffered readers.
type Conn struct {
	Client, Server         net.Conn
	FromClient, FromServer *bufio.Reader

	proxy  *Proxy
	ctx    context.Context
	cancel context.CancelFunc
	mu     sync.Mutex // orders the assignment of Server with closing
}

func newConn(p *Proxy, client net.Conn) *Conn {
	c := &Conn{Client: client, FromClient: bufio.NewReader(client), proxy: p}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Context returns a context that ends when the connection is closed.
func (c *Conn) Context() context.Context { return c.ctx }

// Forward dials a server and relays the connection. If the dial fails, it just returns.
func (c *Conn) Forward(address string, hook Hook) {
	if c.Dial(new(net.Dialer), address) == nil {
		c.Relay(hook)
	}
}

// Dial connects to the server. After an error, it can be called again.
func (c *Conn) Dial(dialer *net.Dialer, address string) error {
	server, err := dialer.DialContext(c.ctx, "tcp", address)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.ctx.Err(); err != nil {
		_ = server.Close()
		return err
	}
	c.Server, c.FromServer = server, bufio.NewReader(server)
	return nil
}

// Relay copies both directions until the connection is closed. A nil hook forwards everything.
func (c *Conn) Relay(hook Hook) {
	var both sync.WaitGroup
	both.Go(func() { c.copy(c.Server, c.FromClient, true, hook) })
	both.Go(func() { c.copy(c.Client, c.FromServer, false, hook) })
	both.Wait()
	<-c.ctx.Done() // the hook might have withheld both ends
}

func (c *Conn) copy(to io.WriteCloser, from io.Reader, fromClient bool, hook Hook) {
	buffer := make([]byte, chunkSizeMax)
	for ended := false; !ended; {
		n, err := from.Read(buffer) // TCP returns either data or an error
		ended = err != nil
		c.proxy.awaitThaw(c.ctx.Done())
		if hook != nil && !hook(Chunk{Data: buffer[:n], FromClient: fromClient, End: ended}) {
			continue
		}
		if ended {
			c.Close()
		} else if _, err := to.Write(buffer[:n]); err != nil {
			_ = to.Close() // the other direction ends once it has delivered what it holds back
		}
	}
}

// Close closes both sides. Any goroutine may call it, any number of times.
func (c *Conn) Close() { c.close(false) }

// Reset is like Close, but both peers see a TCP reset.
func (c *Conn) Reset() { c.close(true) }

func (c *Conn) close(reset bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, side := range []net.Conn{c.Client, c.Server} {
		if socket, connected := side.(*net.TCPConn); connected {
			if reset {
				_ = socket.SetLinger(0)
			}
			_ = socket.Close()
		}
	}
	c.cancel() // last, so that a chunk that was held back is not delivered
}
