package remote

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// An addressBook tracks the addresses to dial and what is known about the nodes behind them.
type addressBook struct {
	mu              sync.Mutex        // guards the fields below
	given           []string          // passed to Open
	members         []string          // advertised by nodes
	nodes           map[string]string // node ID -> the address at which it responded
	avoided         map[string]avoidance
	failed          map[string]error  // given address -> last dial error
	obstacles       map[string]string // address -> why its node granted nothing at the last dial
	cluster         string            // the client's cluster ID; empty until a node reports it
	clusterEndpoint string            // the endpoint that reported cluster
	predecessors    []string          // lost clusters that it replaces
	fleet           string            // the cluster's; empty if it is no fleet
	mayJoin         bool              // a new cluster of that fleet is no conflict; see fleet.go
	joinObstacle    error             // why the client has not joined one

	membership    context.Context // see Backend.Membership; nil until it is asked for
	endMembership context.CancelFunc

	clusterKnown map[string]bool        // endpoints that have reported their cluster
	foreign      map[string]foreignNode // other clusters' nodes, by address
	conflict     atomic.Pointer[error]  // the *ClustersError for new sessions and reads; see checkClusters
}

// An avoidance is a period during which the client does not move to a leader at a failed address.
type avoidance struct {
	until    time.Time
	duration time.Duration
}

func newAddressBook(endpoints []string) *addressBook {
	return &addressBook{given: slices.Clone(endpoints), nodes: make(map[string]string),
		avoided: make(map[string]avoidance), obstacles: make(map[string]string),
		failed: make(map[string]error), clusterKnown: make(map[string]bool), foreign: make(map[string]foreignNode)}
}

// endpoints returns the given and the learned addresses.
func (b *addressBook) endpoints() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := slices.Clone(b.given)
	for _, address := range b.members {
		if len(all) < endpointsMax && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	return all
}

// isMember reports whether a member of the cluster advertises the address.
func (b *addressBook) isMember(address string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(b.members, address)
}

// avoid starts or doubles an address's avoidance. It also forgets which node was there, because the
// node may have moved.
func (b *addressBook) avoid(address string, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forgetNode(address)
	duration := min(max(2*b.avoided[address].duration, avoidMin), avoidMax)
	b.avoided[address] = avoidance{now.Add(duration), duration}
}

// noteDial records the result of dialing an endpoint that was passed to Open.
func (b *addressBook) noteDial(address string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err == nil:
		delete(b.failed, address)
	case slices.Contains(b.given, address):
		b.failed[address] = reason(err)
	}
}

// noteObstacle records what a dial has learned. obstacle is "" if the node has named none, or was
// not reached.
func (b *addressBook) noteObstacle(address, obstacle string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if obstacle == "" {
		delete(b.obstacles, address)
	} else {
		b.obstacles[address] = obstacle
	}
}

// obstacleAt returns the first of the addresses whose node has named an obstacle, or nil.
func (b *addressBook) obstacleAt(addresses []string) *obstacleError {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, address := range addresses {
		if text := b.obstacles[address]; text != "" {
			return &obstacleError{address, text}
		}
	}
	return nil
}

// forgetObstacles is called once a node serves the client, which then stops dialing the others.
func (b *addressBook) forgetObstacles() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.obstacles)
}

// failures returns the endpoints passed to Open, each with its last dial error.
func (b *addressBook) failures() []EndpointError {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]EndpointError, len(b.given))
	for i, address := range b.given {
		all[i] = EndpointError{address, b.failed[address]}
	}
	return all
}

// forgetNode forgets which node responded at the address. mu is held.
func (b *addressBook) forgetNode(address string) {
	maps.DeleteFunc(b.nodes, func(_, at string) bool { return at == address })
}

// knowsNodeAt reports whether a node has responded at the address since its last failure.
func (b *addressBook) knowsNodeAt(address string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(slices.Collect(maps.Values(b.nodes)), address)
}

// avoids reports whether the address has failed recently.
func (b *addressBook) avoids(address string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return now.Before(b.avoided[address].until)
}

// stopAvoiding forgets an address's failures.
func (b *addressBook) stopAvoiding(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.avoided, address)
}

// learn records what the node at the address reports about itself and its cluster. If that is not
// the client's cluster, it records nothing and returns false.
func (b *addressBook) learn(address string, h *lockdv1.Hello) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if id := clusterOf(h); id != "" {
		if b.cluster == "" || id != b.cluster && slices.Contains(h.GetPredecessors(), b.cluster) {
			b.follow(id)
		}
		if id != b.cluster {
			return false
		}
		b.predecessors, b.fleet = h.GetPredecessors(), h.GetFleet()
	}
	b.forgetNode(address)
	if h.GetNode() != "" {
		b.nodes[h.GetNode()] = address
	}
	b.members = h.GetAddresses()
	return true
}

// leader returns the address of the leader named in h, preferring one at which it has responded
// before. The result is empty if h names no leader or comes from the leader itself.
func (b *addressBook) leader(h *lockdv1.Hello) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if h.GetLeader() == "" || h.GetLeader() == h.GetNode() {
		return ""
	}
	if known := b.nodes[h.GetLeader()]; known != "" {
		return known
	}
	return h.GetLeaderAddress()
}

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
