package conformance

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// A client would use the nodes' own addresses to get around the proxies. So the proxies name only
// each other as members, and none unless a case says so.

// knowsOnlyFirst makes the first proxy the client's only endpoint, and names these as the members.
func knowsOnlyFirst(members ...int) func(*network) {
	return func(n *network) {
		n.mu.Lock()
		n.addresses = n.addresses[:1]
		n.mu.Unlock()
		n.nameMembers(members...)
	}
}

// nameMembers makes every node name these proxies as the members, even on the open connections.
func (n *network) nameMembers(proxies ...int) {
	var members []string
	for _, i := range proxies {
		members = append(members, n.proxies[i].Address())
	}
	n.mu.Lock()
	n.t.note(n.name, "the members are now %v", members)
	n.members = members
	conns := slices.Clone(n.conns)
	n.mu.Unlock()
	for _, c := range conns {
		c.announceMembers()
	}
}

// announceMembers notifies the client, if its handshake is over.
func (c *conn) announceMembers() {
	c.net.mu.Lock()
	members, _ := json.Marshal(c.net.members) // they are strings
	cluster, isOpen := c.cluster, c.secret != ""
	var hello []byte
	if c.hello != nil {
		hello = c.withHello(new(lockdv1.ServerFrame))
	}
	c.net.mu.Unlock()
	if hello != nil {
		c.sendGRPC(hello)
	} else if isOpen {
		c.reply(`{"event":"members","cluster":%q,"members":%s}`, cluster, members)
	}
}

// withMembers replaces the members in the head of a 101 response. The caller holds net.mu.
func (c *conn) withMembers(head string) string {
	head = headerLine(membersHeader).ReplaceAllString(head, "")
	return withHeader(head, membersHeader, strings.Join(c.net.members, ","))
}

// hasOpenedAt reports whether the client has tried to use its session at a proxy.
func (n *network) hasOpenedAt(proxy int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.conns, func(c *conn) bool { return c.endpoint == proxy && (c.opened || c.secret != "") })
}
