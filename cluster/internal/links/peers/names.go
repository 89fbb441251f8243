package peers

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

const (
	// lookupTimeout is how long to wait for DNS before falling back to a name's cached addresses.
	// Resolvers try the next server only after 5 s, which is longer than an election.
	lookupTimeout = 200 * time.Millisecond
	// namesMax limits the number of cached names. It is many times the size of any cluster.
	namesMax = 1 << 10
)

// A dnsCache resolves node names and caches their last addresses, so that a cluster can elect a
// leader while DNS is down. A stale address is harmless, because the handshake authenticates the
// peer.
type dnsCache struct {
	resolve func(ctx context.Context, address string) []string // member.Resolve, except in tests

	mu   sync.Mutex // guards last
	last map[string][]string
}

// addresses resolves a HOST:PORT to all its addresses. An IP address, or a name that has never
// resolved, is returned unchanged.
func (n *dnsCache) addresses(ctx context.Context, name string) []string {
	host, _, err := net.SplitHostPort(name)
	if err != nil || net.ParseIP(host) != nil {
		return []string{name}
	}
	n.mu.Lock()
	last := n.last[name]
	n.mu.Unlock()
	found := make(chan []string, 1)
	go func() { found <- n.lookup(context.WithoutCancel(ctx), name) }() // a late result still updates the cache
	var slow <-chan time.Time
	if last != nil {
		timer := time.NewTimer(lookupTimeout)
		defer timer.Stop()
		slow = timer.C
	}
	select {
	case all := <-found:
		return all
	case <-slow:
		return last
	case <-ctx.Done():
		return []string{name}
	}
}

// lookup resolves a name, and falls back to its cached addresses on failure.
func (n *dnsCache) lookup(ctx context.Context, name string) []string {
	all := n.resolve(ctx, name)
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(all) == 1 && all[0] == name { // resolution failed
		if last := n.last[name]; last != nil {
			return last
		}
		return all
	}
	if n.last == nil || len(n.last) >= namesMax {
		n.last = make(map[string][]string)
	}
	n.last[name] = all
	return all
}

func newDNSCache() *dnsCache { return &dnsCache{resolve: member.Resolve} }
