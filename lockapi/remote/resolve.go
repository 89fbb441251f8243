package remote

import (
	"context"
	"net"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// A name is what the resolver has said about one of the endpoints passed to Open. The name server
// often fails together with a node, and a client that needed it to fail over would lose its locks.
type name struct {
	host, port string

	mu        sync.Mutex    // guards the fields below
	hosts     []string      // the last answer
	addresses []string      // see addressesOf
	pending   chan struct{} // closed when the lookup in flight ends; nil without one
}

// namesOf returns a name for each endpoint that is not an IP address.
func namesOf(endpoints []string) map[string]*name {
	names := make(map[string]*name)
	for _, endpoint := range endpoints {
		if host, port, _ := net.SplitHostPort(endpoint); net.ParseIP(host) == nil {
			names[endpoint] = &name{host: host, port: port}
		}
	}
	return names
}

// addressesOf returns an endpoint's addresses, or none until its first lookup has ended. Unless it
// has several, its address is the endpoint itself, which users recognize in errors.
func (b *Backend) addressesOf(endpoint string) []string {
	n := b.names[endpoint]
	if n == nil {
		return []string{endpoint}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.addresses
}

// isResolving reports whether an endpoint's first lookup has not ended.
func (b *Backend) isResolving() bool {
	return slices.ContainsFunc(b.book.given, func(endpoint string) bool { return len(b.addressesOf(endpoint)) == 0 })
}

// lookUp resolves the endpoints again in the background, because nodes move.
func (b *Backend) lookUp(endpoints ...string) {
	for _, endpoint := range endpoints {
		if n := b.names[endpoint]; n != nil && n.begin() {
			b.work.Go(func() {
				hosts, _ := b.options.lookup(b.ctx, n.host) // without any answer, the dial reports the error
				b.book.setAddresses(endpoint, n.record(endpoint, hosts))
				wait.Wake(b.resolved)
			})
		}
	}
}

// route returns where to connect for an address. If that is a name with one known IP address, it
// waits only briefly for a lookup in flight.
func (b *Backend) route(ctx context.Context, address string) string {
	n := b.names[address]
	if n == nil {
		return address
	}
	n.mu.Lock()
	pending := n.pending
	n.mu.Unlock()
	if pending != nil {
		wait.For(ctx, pending, lookupWait)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.hosts) != 1 {
		return address
	}
	return net.JoinHostPort(n.hosts[0], n.port)
}

// begin notes the start of a lookup. It reports false if one is in flight.
func (n *name) begin() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pending != nil {
		return false
	}
	n.pending = make(chan struct{})
	return true
}

// record ends a lookup, and returns the addresses. Without hosts, the last answer remains.
func (n *name) record(endpoint string, hosts []string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(hosts) > 0 {
		n.hosts = hosts
	}
	n.addresses = dial.Addresses(endpoint, n.hosts)
	close(n.pending)
	n.pending = nil
	return n.addresses
}
