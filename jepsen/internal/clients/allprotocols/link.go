package main

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A link relays one client's TCP connections to the nodes, so that a fault can hit between a
// request and its response. It does not decrypt them.
type link struct {
	addresses []string // on loopback, one for each node

	mu     sync.Mutex    // guards the fields below
	healed chan struct{} // nil unless the link is cut
	trap   func()        // see cutAtResponse
}

// newLink relays connections to these nodes until ctx ends.
func newLink(ctx context.Context, nodes []string) (*link, error) {
	l := new(link)
	for _, node := range nodes {
		proxy, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) { l.relay(c, node) })
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, proxy.StopListening) // the client still has its session to close
		l.addresses = append(l.addresses, proxy.Address())
	}
	return l, nil
}

func (l *link) relay(c *tcpproxy.Conn, node string) {
	if c.Dial(&net.Dialer{Timeout: lateFor}, node) != nil {
		return
	}
	c.Relay(func(chunk tcpproxy.Chunk) bool {
		l.admit(!chunk.FromClient && !chunk.End)
		return true
	})
}

// admit blocks until bytes may pass.
func (l *link) admit(response bool) {
	l.mu.Lock()
	healed, trap := l.healed, l.trap
	trapped := response && trap != nil
	if trapped {
		l.healed, l.trap = make(chan struct{}), nil
	}
	l.mu.Unlock()
	if trapped {
		trap()
	} else if healed != nil {
		<-healed
	}
}

// cut delays all bytes until heal. The link must be intact.
func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.healed = make(chan struct{})
}

// cutAtResponse waits until a node sends something, and cuts the link, which must be intact. Those
// bytes alone are delivered, once before has returned. If nothing arrives within limit, it returns
// false and leaves the link intact.
func (l *link) cutAtResponse(limit time.Duration, before func()) bool {
	done := make(chan struct{})
	l.mu.Lock()
	l.trap = func() {
		defer close(done)
		before()
	}
	l.mu.Unlock()
	wait.For(context.Background(), done, limit)
	l.mu.Lock()
	trapped := l.trap == nil
	l.trap = nil
	l.mu.Unlock()
	if trapped {
		<-done
	}
	return trapped
}

// heal delivers the delayed bytes, if the link is cut.
func (l *link) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.healed != nil {
		close(l.healed)
	}
	l.healed = nil
}
