package nemesis

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/test/kit/netns"
)

// A packet is on its way through a cluster in which a fault has hit some hosts.
type packet struct {
	netns.Packet
	cluster *Cluster
	hit     []*netns.Host
}

// A filter selects the packets that a fault affects, from the view of the hosts that it has hit.
type filter func(packet) bool

func anywhere(packet) bool      { return true }
func toAnyClient(p packet) bool { return !p.cluster.isServer(p.To) }
func inbound(p packet) bool     { return slices.Contains(p.hit, p.To) }
func outbound(p packet) bool    { return slices.Contains(p.hit, p.From) }
func bothWays(p packet) bool    { return inbound(p) || outbound(p) }
func fromClients(p packet) bool { return inbound(p) && !p.cluster.isServer(p.From) }
func fromPeers(p packet) bool   { return inbound(p) && p.cluster.isServer(p.From) }
func toPeers(p packet) bool     { return outbound(p) && p.cluster.isServer(p.To) }
func withPeers(p packet) bool   { return fromPeers(p) || toPeers(p) }
func fromNext(p packet) bool    { return inbound(p) && p.From == p.cluster.next(p.To) }
func withNext(p packet) bool    { return fromNext(p) || outbound(p) && p.To == p.cluster.next(p.From) }

func (c *Cluster) isServer(h *netns.Host) bool { return slices.Contains(c.Servers, h) }

// next returns a server's successor in a ring.
func (c *Cluster) next(server *netns.Host) *netns.Host {
	return c.Servers[(slices.Index(c.Servers, server)+1)%len(c.Servers)]
}

// hasTraffic reports whether a filter selects the packets between any two hosts that are up.
func (c *Cluster) hasTraffic(selects filter, hit []*netns.Host) bool {
	if c.Down == nil {
		return true
	}
	up := slices.DeleteFunc(slices.Clone(c.Network.Hosts), c.Down)
	for _, from := range up {
		for _, to := range up {
			if from != to && selects(packet{netns.Packet{From: from, To: to}, c, hit}) {
				return true
			}
		}
	}
	return false
}

// apply applies an action to the packets that a filter selects, or returns nil if there are none.
func (c *Cluster) apply(selects filter, hit []*netns.Host, action netns.Rule) Undo {
	if !c.hasTraffic(selects, hit) {
		return nil
	}
	remove := c.Network.AddRule(func(p netns.Packet) netns.Action {
		if !selects(packet{p, c, hit}) {
			return netns.Action{}
		}
		return action(p)
	})
	return func() error {
		remove()
		return nil
	}
}

func drop(percent int, selects filter) func(*Cluster, []*netns.Host) Undo {
	return func(c *Cluster, hit []*netns.Host) Undo {
		return c.apply(selects, hit, func(netns.Packet) netns.Action {
			return netns.Action{Drop: rand.IntN(100) < percent}
		})
	}
}

// payloadMax is what passes a tunnel whose MTU is a little lower than the hosts' 1,500 bytes.
const payloadMax = 1400

// dropLarge blocks each connection at its first large write, because TCP retransmits that segment
// and delivers nothing after it.
func dropLarge(c *Cluster, hit []*netns.Host) Undo {
	return c.apply(withPeers, hit, func(p netns.Packet) netns.Action {
		return netns.Action{Drop: p.Payload > payloadMax}
	})
}

func reject(percent int, selects filter) func(*Cluster, []*netns.Host) Undo {
	return func(c *Cluster, hit []*netns.Host) Undo {
		return c.apply(selects, hit, func(p netns.Packet) netns.Action {
			return netns.Action{Reject: p.TCP && rand.IntN(100) < percent}
		})
	}
}

func breakConnections(c *Cluster, hit []*netns.Host) Undo {
	if !c.hasTraffic(bothWays, hit) {
		return nil
	}
	for _, h := range hit {
		c.Network.Reset(h)
	}
	return func() error { return nil }
}

func loseResponses(c *Cluster, _ []*netns.Host) Undo {
	return c.apply(toAnyClient, nil, func(p netns.Packet) netns.Action {
		return netns.Action{Reset: p.Payload > 0 && rand.IntN(3) == 0}
	})
}

func delay(c *Cluster, _ []*netns.Host) Undo {
	delays := make(map[*netns.Host]time.Duration)
	for _, h := range c.Network.Hosts {
		delays[h] = c.Delay()
	}
	return c.apply(anywhere, nil, func(p netns.Packet) netns.Action { return netns.Action{Delay: delays[p.From]} })
}
