package transport

import (
	"context"
	"net"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/rawtcp"
)

// A Network carries a node's connections. It is [TCP], except in tests that run in virtual time.
// Addresses are HOST:PORT, and errors wrap the system's, such as syscall.ECONNREFUSED.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
	// Lookup returns a host's IP addresses.
	Lookup(ctx context.Context, host string) ([]string, error)
}

// TCP is the host's network. Its connections detect a peer that has vanished.
type TCP struct{}

// Listen implements Network.
func (TCP) Listen(address string) (net.Listener, error) {
	config := net.ListenConfig{KeepAliveConfig: keepAlive()}
	return config.Listen(context.Background(), "tcp", address)
}

// Dial implements Network.
func (TCP) Dial(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: keepAlive()}
	c, err := dialer.DialContext(ctx, "tcp", address)
	return rawtcp.Wrap(c), err
}

// Lookup implements Network.
func (TCP) Lookup(ctx context.Context, host string) ([]string, error) {
	return dnscache.System(ctx, host)
}

func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount}
}
