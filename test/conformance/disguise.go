package conformance

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A disguise makes an endpoint look like another node. The zero value changes nothing.
type disguise struct {
	role    string
	cluster string
	delay   time.Duration // of each handshake
	lag     time.Duration // of each response, but not of a pong
}

// disguised gives each endpoint a disguise.
func disguised(all ...disguise) func(*network) {
	return func(n *network) { n.disguise(func(i int, d *disguise) { *d = all[i] }) }
}

// disguise changes the disguises of all endpoints in one step.
func (n *network) disguise(change func(endpoint int, d *disguise)) {
	n.mu.Lock()
	for i := range n.disguises {
		change(i, &n.disguises[i])
		n.t.note(n.name, "endpoint %d poses as %+v", i+1, n.disguises[i])
	}
	conns := slices.Clone(n.conns)
	n.mu.Unlock()
	for _, c := range conns {
		c.announceRole()
	}
}

// setRoles gives one endpoint a role, and the other endpoints another.
func (n *network) setRoles(endpoint int, role, others string) {
	n.disguise(func(i int, d *disguise) {
		d.role = others
		if i == endpoint {
			d.role = role
		}
	})
}

func (n *network) disguiseOf(endpoint int) disguise {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.disguises[endpoint]
}

// disguise applies the endpoint's disguise to the head of a 101 response.
func (c *conn) disguise(head string) string {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.role = c.claimedRole()
	head = withHeader(withHeader(head, roleHeader, c.role), clusterHeader, c.net.disguises[c.endpoint].cluster)
	c.cluster = headerOf(head, clusterHeader)
	return c.withMembers(head)
}

// claimedRole returns the role to claim instead of the node's, or "". The caller holds net.mu.
func (c *conn) claimedRole() string {
	if c.leaderless && c.net.disguises[c.endpoint].role != "spare" {
		return "leaderless"
	}
	return c.net.disguises[c.endpoint].role
}

// announceRole notifies the client if the disguise has changed. It waits for the first line
// or the node's first Hello, which show that the handshake is over.
func (c *conn) announceRole() {
	c.net.mu.Lock()
	role := c.claimedRole()
	due := (c.secret != "" || c.hello != nil) && role != c.role && !c.silent.Load() && c.Context().Err() == nil
	var hello []byte
	if due {
		c.role = role
		if c.hello != nil {
			hello = c.withHello(new(lockdv1.ServerFrame))
		}
	}
	c.net.mu.Unlock()
	if hello != nil {
		c.sendGRPC(hello)
	} else if due {
		c.reply(`{"event":"role","role":%q}`, role)
	}
}

// afterLag sends a response once the endpoint's lag has passed, without delaying what follows it.
func (c *conn) afterLag(send func()) {
	if lag := c.net.disguiseOf(c.endpoint).lag; lag > 0 {
		time.AfterFunc(lag, send)
	} else {
		send()
	}
}
