package conformance

import (
	"fmt"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/internal/harness/tcpproxy"
)

// endpointCount is the number of endpoints that a client gets, however many nodes there are.
const endpointCount = 3

// A state is how an endpoint treats connections.
type state string

const (
	up       state = "up"
	dead     state = "dead"      // closes every connection
	hung     state = "hung"      // accepts connections, and never forwards or sends anything
	notFound state = "not found" // responds with 404
)

// A filter reports whether to forward a message. It can also change it, delay it by blocking, or
// act on its connection. Calls are concurrent.
type filter func(*message) bool

// A network is the proxies of one client, one for each endpoint.
type network struct {
	t         *trial
	name      string
	addresses []string
	proxies   []*tcpproxy.Proxy

	mu       sync.Mutex // guards the fields below; never held across a filter or a write
	states   [endpointCount]state
	upcoming []state // for the endpoints that have no state yet, in the order of first contact
	filter   filter
	conns    []*conn
	opened   []byte // the last such event
	requests map[requestKey]string
}

func newNetwork(t *trial, number int) *network {
	return &network{t: t, name: fmt.Sprint("wire ", number), requests: map[requestKey]string{}}
}

func (n *network) listen() error {
	for i := range endpointCount {
		proxy, err := tcpproxy.Listen("127.0.0.1:0", func(accepted *tcpproxy.Conn) {
			c := &conn{Conn: accepted, net: n, endpoint: i}
			if s := n.admit(c); s != dead {
				c.serve(s)
			}
		})
		if err != nil {
			return err
		}
		n.proxies = append(n.proxies, proxy)
		n.addresses = append(n.addresses, proxy.Address())
	}
	return nil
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
	n.t.note(n.name, "connects to endpoint %d, which is %s", endpoint+1, s)
	if s != dead {
		c.silent.Store(s == hung)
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

// intercept replaces the filter. nil forwards everything.
func (n *network) intercept(f filter) {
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
		case s != up || c.silent.Load():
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
	n.intercept(nil)
	n.setAll(up)
}

func (n *network) isPartitioned() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.states == [endpointCount]state{hung, hung, hung}
}

// inUse returns the endpoint of the newest working connection that serves the session, if any.
func (n *network) inUse() (endpoint int, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range slices.Backward(n.conns) {
		if c.opened && c.Context().Err() == nil && !c.silent.Load() {
			return c.endpoint, true
		}
	}
	return 0, false
}

func (n *network) close() {
	n.setAll(dead)
	for _, proxy := range n.proxies {
		proxy.Close()
	}
}
