// Package dnscache resolves the names of nodes, for nodes and for their clients.
//
// A resolver asks its next server only after 5 s, and again for each search domain. That is longer
// than any attempt to connect, so a lookup does not belong to the attempt that has started it: it
// runs to its end, and its result is kept for the next attempt. A stale address is replaced by the
// lookup that its use starts.
package dnscache

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// promptLookup is how long a working name server needs. A caller waits that long rather than
	// dial the address that a node has just left. It is a small part of an election.
	promptLookup = 100 * time.Millisecond
	// AwaitMax is how long a command waits for a name's first lookup. It allows for a dead name
	// server and five search domains.
	AwaitMax = 35 * time.Second
	// namesMax limits the names that are kept. It is many times the size of any cluster.
	namesMax = 1 << 10
	// addressesMax limits the addresses that are used for one name.
	addressesMax = 32
)

// ErrPending means that a name's first lookup has not ended. It continues.
var ErrPending = errors.New("the name server has not responded yet")

// A Lookup returns a host's IP addresses.
type Lookup = func(ctx context.Context, host string) ([]string, error)

// A Cache keeps the result of each name's latest lookup, and has at most one in flight per name. It
// is safe for concurrent use. A nil Cache treats names like IP addresses.
type Cache struct {
	lookup Lookup
	open   context.Context // of all lookups
	close  context.CancelFunc

	mu    sync.Mutex // guards names, and their fields
	names map[string]*name
}

type name struct {
	hosts []string // the last answer
	err   error    // of the latest lookup, or ErrPending
	slow  bool     // that lookup was not prompt, so no caller waits for the next

	began time.Time     // of the lookup in flight, or of the latest
	ended chan struct{} // closed when that lookup has ended
}

// New returns an empty cache, which must be closed.
func New(lookup Lookup) *Cache {
	c := &Cache{lookup: lookup, names: make(map[string]*name)}
	c.open, c.close = context.WithCancel(context.Background())
	return c
}

// Close cancels the lookups in flight, and does not wait for them.
func (c *Cache) Close() {
	if c != nil {
		c.close()
	}
}

// Resolve returns the IP:PORTs of a HOST:PORT, and looks it up again. It waits for a name's first
// lookup until ctx ends, and then returns ErrPending. For a later one it waits at most 100 ms, and
// only while the name server is prompt.
//
// If the latest lookup has failed, Resolve returns its error, and any earlier answer too.
func (c *Cache) Resolve(ctx context.Context, address string) ([]string, error) {
	return c.resolve(address, func(n name) {
		switch {
		case errors.Is(n.err, ErrPending):
			n.await(ctx)
		case !n.slow:
			wait.For(ctx, n.ended, promptLookup-time.Since(n.began))
		}
	})
}

// Known is like Resolve, but never waits.
func (c *Cache) Known(address string) ([]string, error) { return c.resolve(address, func(name) {}) }

// Refresh is like Resolve, but waits for any lookup until ctx ends.
func (c *Cache) Refresh(ctx context.Context, address string) ([]string, error) {
	return c.resolve(address, func(n name) { n.await(ctx) })
}

// Await returns once Resolve has a result for any of the addresses, when ctx ends, or after
// AwaitMax. Call it before starting a timeout that is meant for nodes, if no attempt will follow.
func (c *Cache) Await(ctx context.Context, addresses ...string) {
	ctx, cancel := context.WithTimeout(ctx, AwaitMax)
	defer cancel()
	var waits sync.WaitGroup
	for _, address := range addresses {
		waits.Go(func() {
			defer cancel()
			_, _ = c.resolve(address, func(n name) { // the dial reports the error
				if errors.Is(n.err, ErrPending) {
					n.await(ctx)
				}
			})
		})
	}
	waits.Wait()
}

// resolve ensures that a lookup is in flight, calls await, and returns what is known by then.
func (c *Cache) resolve(address string, await func(name)) (addresses []string, _ error) {
	host, port, _ := net.SplitHostPort(address) // the dial reports the error
	if _, err := netip.ParseAddr(host); err == nil || host == "" || c == nil {
		return []string{address}, nil
	}
	c.mu.Lock()
	n := c.begin(host)
	before := *n
	c.mu.Unlock()
	await(before)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ip := range n.hosts {
		addresses = append(addresses, net.JoinHostPort(ip, port))
	}
	if errors.Is(n.err, ErrPending) {
		return nil, &net.DNSError{Name: host, Err: ErrPending.Error(), UnwrapErr: ErrPending, IsTimeout: true}
	}
	return addresses, n.err
}

// begin starts a lookup, unless one is in flight. The caller holds mu.
func (c *Cache) begin(host string) *name {
	n := c.names[host]
	if n != nil && n.inFlight() {
		return n
	}
	if n == nil {
		if len(c.names) >= namesMax {
			maps.DeleteFunc(c.names, func(_ string, old *name) bool { return !old.inFlight() })
		}
		n = &name{err: ErrPending}
		c.names[host] = n
	}
	n.began = time.Now()
	n.ended = make(chan struct{})
	go c.lookUp(host, n)
	return n
}

func (c *Cache) lookUp(host string, n *name) {
	hosts, err := c.lookup(c.open, host)
	if len(hosts) > addressesMax { // the same ones each time, although servers shuffle them
		hosts = slices.Sorted(slices.Values(hosts))[:addressesMax]
	}
	if len(hosts) == 0 && err == nil {
		err = &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		n.hosts = hosts
	}
	n.err = err
	n.slow = time.Since(n.began) > promptLookup
	close(n.ended)
}

func (n *name) inFlight() bool {
	select {
	case <-n.ended:
		return false
	default:
		return true
	}
}

func (n *name) await(ctx context.Context) {
	select {
	case <-n.ended:
	case <-ctx.Done():
	}
}
