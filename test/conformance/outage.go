package conformance

import (
	"io"
	"net"
)

// beginOutage makes the trial's ownNode act like a cluster that is down. Machine time stops, so the
// client's lease ends, but its session and its locks remain.
func (c *client) beginOutage() {
	c.t.setRate(0)
	c.net.setAll(dead)
}

// endOutage returns once the client has had time to send whatever it has queued. Machine time stays
// stopped, so only the client can have freed a lock.
func (c *client) endOutage() {
	c.net.heal()
	c.release(c.acquire("reconnected"))
	c.t.sleep(overtakeTime)
}

// stopListening makes every endpoint refuse connections, like the host of a node that has exited.
func (n *network) stopListening() {
	n.setAll(dead)
	for _, proxy := range n.proxies {
		// This connection stays in TIME_WAIT, so no other case is assigned its port.
		last, err := net.Dial("tcp", proxy.Address())
		n.t.must(err)
		_, _ = io.Copy(io.Discard, last) // until the proxy closes it
		_ = last.Close()
		proxy.Close()
	}
	n.t.note(n.name, "all endpoints refuse connections")
}

// listenAgain undoes stopListening, and gives all endpoints a state.
func (n *network) listenAgain(s state) {
	n.setAll(s)
	for endpoint, stopped := range n.proxies {
		proxy, err := n.startProxy(endpoint, stopped.Address())
		n.t.must(err)
		n.proxies[endpoint] = proxy
	}
}
