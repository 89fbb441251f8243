package jobqueue

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A Host is where the libraries' processes run.
type Host interface {
	// Listen listens on a free port of the host's loopback address.
	Listen() (net.Listener, error)
	// Dial connects to a node from the host.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// A link relays one process's connections to the nodes, so that a partition can hit it alone.
type link struct {
	addresses []string // one for each node

	mu     sync.Mutex // guards healed
	healed time.Time
}

// newLink relays connections to these nodes until ctx ends.
func newLink(ctx context.Context, host Host, nodes []string) (*link, error) {
	l := new(link)
	for _, node := range nodes {
		listener, err := host.Listen()
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = listener.Close() })
		l.addresses = append(l.addresses, listener.Addr().String())
		go func() {
			for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
				go l.relay(ctx, client, host, node)
			}
		}()
	}
	return l, nil
}

func (l *link) relay(ctx context.Context, client net.Conn, host Host, node string) {
	defer client.Close()
	ctx, done := context.WithCancel(ctx)
	defer done()
	server, err := host.Dial(ctx, node)
	if err != nil {
		return
	}
	defer server.Close()
	forward := func(to, from net.Conn) {
		defer done()
		buffer := make([]byte, 4<<10)
		for {
			n, readErr := from.Read(buffer)
			if !l.awaitHeal(ctx) {
				return
			}
			if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
				return
			}
		}
	}
	go forward(server, client)
	go forward(client, server)
	<-ctx.Done()
}

// cutFor delays all bytes for a while.
func (l *link) cutFor(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.healed = time.Now().Add(d)
}

// awaitHeal reports whether the link is intact before ctx has ended.
func (l *link) awaitHeal(ctx context.Context) bool {
	l.mu.Lock()
	left := time.Until(l.healed)
	l.mu.Unlock()
	return left <= 0 || wait.For(ctx, nil, left)
}
