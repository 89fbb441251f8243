package remote

import (
	"cmp"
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
	mu      sync.Mutex    // guards the fields below
	hosts   []string      // the last answer
	pending chan struct{} // closed when the lookup in flight ends; nil without one
	failed  bool          // the last lookup did
}

// resolve returns an endpoint's addresses. The name is resolved every time, because nodes move. If
// that fails or is slow, the last answer is used.
func (b *Backend) resolve(ctx context.Context, endpoint string) []string {
	host, port, _ := net.SplitHostPort(endpoint)
	if b.options.lookup == nil || net.ParseIP(host) != nil || !slices.Contains(b.book.given, endpoint) {
		ctx, cancel := context.WithTimeout(ctx, helloTimeout)
		defer cancel()
		return dial.Resolve(ctx, b.options.lookup, endpoint)
	}
	hosts, fresh := b.lookUp(ctx, host)
	all := dial.Resolve(ctx, func(context.Context, string) ([]string, error) { return hosts, nil }, endpoint)
	if len(hosts) == 1 && !fresh { // dialing the endpoint itself would need the resolver
		all = []string{net.JoinHostPort(hosts[0], port)}
	}
	b.book.setAddresses(endpoint, all)
	return all
}

// lookUp starts a lookup unless one is in flight, and waits briefly for it. A late answer serves
// the next call.
func (b *Backend) lookUp(ctx context.Context, host string) (hosts []string, fresh bool) {
	entry, _ := b.names.LoadOrStore(host, new(name))
	n := entry.(*name)
	n.mu.Lock()
	if n.pending == nil {
		n.pending = make(chan struct{})
		b.work.Go(func() { n.record(b.options.lookup(b.ctx, host)) })
	}
	pending, patience := n.pending, lookupWait
	if len(n.hosts) == 0 {
		patience = helloTimeout
	}
	n.mu.Unlock()
	wait.For(ctx, pending, cmp.Or(b.options.raceWait, patience))
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.hosts), n.pending != pending && !n.failed
}

func (n *name) record(hosts []string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failed = err != nil || len(hosts) == 0
	if !n.failed {
		n.hosts = hosts
	}
	close(n.pending)
	n.pending = nil
}
