package peers

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

const (
	// lookupPatience is how long a name server may take before the last addresses of a name are used. Resolvers ask
	// the next server after 5 s, which is longer than an election.
	lookupPatience = 200 * time.Millisecond
	// namesMax is how many names are remembered: many times the size of any cluster.
	namesMax = 1 << 10
)

// names looks up the names of nodes, and remembers their last addresses: a cluster must be able to elect a leader
// while name servers are silent. An old address does no harm, because the handshake proves who answers there.
type names struct {
	resolve func(ctx context.Context, address string) []string // member.Resolve, unless it is a test

	mu   sync.Mutex // guards last
	last map[string][]string
}

// addresses returns all addresses of a name with a port. If it is an IP address, or was never resolved, it is
// returned as it is.
func (n *names) addresses(ctx context.Context, name string) []string {
	host, _, err := net.SplitHostPort(name)
	if err != nil || net.ParseIP(host) != nil {
		return []string{name}
	}
	n.mu.Lock()
	last := n.last[name]
	n.mu.Unlock()
	found := make(chan []string, 1)
	go func() { found <- n.look(context.WithoutCancel(ctx), name) }() // it may be of use for the next call
	var slow <-chan time.Time
	if last != nil {
		timer := time.NewTimer(lookupPatience)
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

// look looks a name up. If that fails, its last addresses are the answer.
func (n *names) look(ctx context.Context, name string) []string {
	all := n.resolve(ctx, name)
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(all) == 1 && all[0] == name { // it could not be resolved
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

func newNames() *names { return &names{resolve: member.Resolve} }
