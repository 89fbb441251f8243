package conformance

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// endpointCount is the number of endpoints that a client gets, however many nodes there are.
const endpointCount = 3

// A state is how an endpoint treats connections.
type state string

const (
	up         state = "up"
	dead       state = "dead"        // closes every connection
	hung       state = "hung"        // accepts connections, and never forwards or sends anything
	leaderless state = "leaderless"  // upgrades with that role, and then responds only to pings
	notFound   state = "not found"   // responds with 404
	forbidden  state = "forbidden"   // responds with 403
	badGateway state = "bad gateway" // responds with a page: 502, 503, or a 504 that never ends
	noRoute    state = "no route"    // responds with a page: 404
)

// A filter reports whether to forward a message. It can also change it, delay it by blocking, or
// act on its connection. Calls are concurrent.
type filter func(*message) bool

// A network is the proxies of one client, one for each endpoint.
type network struct {
	t         *trial
	name      string
	addresses []string             // the client's endpoints
	resolver  clientdriver.Request // the client's first hosts and lookup_ms
	ttl       time.Duration        // of the client's session
	proxies   []*tcpproxy.Proxy
	ponged    atomic.Bool // the client has answered pingPayload

	mu        sync.Mutex // guards the fields below; never held across a filter or a write
	states    [endpointCount]state
	upcoming  []state // for the endpoints that have no state yet, in the order of first contact
	turns     []state // for the next connections, instead of their endpoints' states
	disguises [endpointCount]disguise
	members   []string              // the proxies that nodes name, instead of their own addresses
	routes    [endpointCount]string // nodes that replace the suite's
	filter    filter
	conns     []*conn
	opened    []byte // the last such event
	requests  map[requestKey]string

	background bool   // the client releases in the background
	cluster    string // its configured cluster ID
}

func newNetwork(t *trial, number int) *network {
	return &network{t: t, ttl: t.ttl, name: fmt.Sprint("wire ", number), requests: map[requestKey]string{}}
}

// listen starts the proxies as separate endpoints.
func (n *network) listen() error {
	for range endpointCount {
		if err := n.addProxy("127.0.0.1:0"); err != nil {
			return err
		}
	}
	return nil
}

// listenAsName starts the proxies as the addresses of hostName, which share a port.
func (n *network) listenAsName() {
	port := "0"
	for i := range endpointCount {
		err := n.addProxy(net.JoinHostPort(addressOf(i), port))
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			n.t.exit(ending{verdict: verdict.Unsupported, detail: "this system lacks the loopback address " + addressOf(i)})
		}
		n.t.must(err)
		_, port, _ = net.SplitHostPort(n.addresses[0])
	}
	n.addresses = []string{net.JoinHostPort(hostName, port)}
	n.resolver = resolving(0, 0, 1, 2)
}

// addressOf returns an endpoint's address under hostName. It avoids 127.0.0.1, where the shared
// port might be in use.
func addressOf(endpoint int) string { return fmt.Sprint("127.0.0.", 101+endpoint) }

func (n *network) addProxy(address string) error {
	proxy, err := n.startProxy(len(n.proxies), address)
	if err != nil {
		return err
	}
	n.proxies = append(n.proxies, proxy)
	n.addresses = append(n.addresses, proxy.Address())
	return nil
}

func (n *network) startProxy(endpoint int, address string) (*tcpproxy.Proxy, error) {
	return tcpproxy.Listen(address, func(accepted *tcpproxy.Conn) {
		c := &conn{Conn: accepted, net: n, endpoint: endpoint}
		if s := n.admit(c); s != dead {
			c.serve(s)
		}
	})
}

// connect returns the request that creates the client. The addresses must not change afterwards.
func (n *network) connect() clientdriver.Request {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.resolver
	r.Op, r.Endpoints, r.TTLMillis = "connect", n.addresses, n.ttl.Milliseconds()
	r.BackgroundRelease, r.Cluster = n.background, n.cluster
	return r
}

func (n *network) routeOf(endpoint int) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.routes[endpoint]
}

// isHostOf reports whether a client can know a proxy under this name.
func (n *network) isHostOf(proxy int, host string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.addresses, host) || n.members != nil && host == n.proxies[proxy].Address()
}

// admit returns the state of a new connection's endpoint, and records the connection unless that is
// dead.
func (n *network) admit(c *conn) state {
	endpoint := c.endpoint
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.states[endpoint] == "" {
		n.states[endpoint] = up
		if len(n.upcoming) > 0 {
			n.states[endpoint], n.upcoming = n.upcoming[0], n.upcoming[1:]
		}
	}
	s := n.states[endpoint]
	if len(n.turns) > 0 {
		s, n.turns = n.turns[0], n.turns[1:]
	}
	n.checkOverlap(endpoint)
	n.t.note(n.name, "connects to endpoint %d, which is %s", endpoint+1, s)
	if s != dead {
		c.silent.Store(s == hung)
		c.leaderless = s == leaderless
		for i, earlier := range n.conns {
			if !earlier.leaderless && (earlier.opened || earlier.secret != "") {
				c.served = i + 1
			}
		}
		n.conns = append(n.conns, c)
	}
	return s
}

// meet gives the first endpoints that the client contacts these states. Clients may shuffle them.
func meet(states ...state) func(*network) {
	return func(n *network) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.upcoming = states
	}
}

// states gives each endpoint a state.
func states(all ...state) func(*network) {
	return func(n *network) {
		for i, s := range all {
			n.set(i, s)
		}
	}
}

// admitNext gives the next connections these states, and leaves the current ones alone.
func (n *network) admitNext(states ...state) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.turns = states
}

func (n *network) turnsLeft() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.turns)
}

// accepted counts the connections so far.
func (n *network) accepted() (count int) {
	for _, proxy := range n.proxies {
		count += proxy.Accepted()
	}
	return count
}

// silence makes the current connections hang.
func (n *network) silence() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.t.note(n.name, "the current connections hang")
	for _, c := range n.conns {
		c.silent.Store(true)
	}
}

// intercept sets a filter without which the case would test nothing.
func (n *network) intercept(f filter) {
	n.t.needMessages()
	n.setFilter(f)
}

// setFilter replaces the filter, which gRPC bypasses. nil forwards everything.
func (n *network) setFilter(f filter) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.filter = f
}

// set changes an endpoint's state. Connections that were hung break when it recovers.
func (n *network) set(endpoint int, s state) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.t.note(n.name, "endpoint %d is now %s", endpoint+1, s)
	n.states[endpoint] = s
	for _, c := range n.conns {
		switch {
		case c.endpoint != endpoint:
		case s == hung:
			c.silent.Store(true)
		case s != up || c.silent.Load() || c.leaderless:
			c.Close()
		}
	}
}

func (n *network) setAll(s state) {
	for i := range endpointCount {
		n.set(i, s)
	}
}

// heal ends all faults.
func (n *network) heal() {
	n.setFilter(nil)
	n.admitNext()
	n.setAll(up)
}

func (n *network) isPartitioned() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.states == [endpointCount]state{hung, hung, hung}
}

// serving returns the newest working connection that serves the session, or nil.
func (n *network) serving() *conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range slices.Backward(n.conns) {
		if c.opened && c.Context().Err() == nil && !c.silent.Load() && !c.leaderless {
			return c
		}
	}
	return nil
}

func (n *network) close() {
	n.setAll(dead)
	for _, proxy := range n.proxies {
		proxy.Close()
	}
}
