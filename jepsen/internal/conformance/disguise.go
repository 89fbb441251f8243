package conformance

import (
	"slices"
	"time"
)

// A disguise makes an endpoint look like another node. The zero value changes nothing.
type disguise struct {
	role    string
	cluster string
	delay   time.Duration // of each handshake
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
	d := c.net.disguises[c.endpoint]
	c.role = d.role
	return withHeader(withHeader(head, roleHeader, d.role), clusterHeader, d.cluster)
}

// announceRole sends the event role if the disguise has changed. Like a node, it waits for the
// client's first line.
func (c *conn) announceRole() {
	c.net.mu.Lock()
	role := c.net.disguises[c.endpoint].role
	due := c.secret != "" && role != c.role && !c.silent.Load() && c.Context().Err() == nil
	if due {
		c.role = role
	}
	c.net.mu.Unlock()
	if due {
		c.reply(`{"event":"role","role":%q}`, role)
	}
}
