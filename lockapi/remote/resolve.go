package remote

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// A name is what the resolver has said about one of the endpoints passed to Open. The name server
// often fails together with a node, and a client that needed it to fail over would lose its locks.
type name struct {
	pending atomic.Bool // lookUp is waiting for the resolver

	mu        sync.Mutex // guards addresses
	addresses []string   // see addressesOf
}

// namesOf returns a name for each endpoint that is not an IP address.
func namesOf(endpoints []string) map[string]*name {
	names := make(map[string]*name)
	for _, endpoint := range endpoints {
		if host, _, _ := net.SplitHostPort(endpoint); net.ParseIP(host) == nil {
			names[endpoint] = new(name)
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
		if n := b.names[endpoint]; n != nil && n.pending.CompareAndSwap(false, true) {
			b.work.Go(func() {
				resolved, _ := b.dns.Refresh(b.ctx, endpoint) // without any answer, the dial reports the error
				b.book.setAddresses(endpoint, n.record(dial.Addresses(endpoint, resolved)))
				wait.Wake(b.resolved)
			})
		}
	}
}

// record ends a lookup, and returns its addresses.
func (n *name) record(addresses []string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addresses = addresses
	n.pending.Store(false)
	return addresses
}
