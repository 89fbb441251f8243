// Package memnet is a TCP network in memory, for tests in virtual time.
//
// A goroutine that waits for a real socket keeps the clock of a [testing/synctest] bubble from
// advancing. One that waits for this network does not.
//
// As in TCP, a connection delivers its bytes in order and after a delay, and a closed port refuses
// connections. A cut link reports no error: what is sent arrives once it has healed. Unlike in TCP,
// a write never blocks, and no connection times out or backs off while its link is cut. A link can
// also work badly instead of not at all; see gray.go.
package memnet

import (
	"net/netip"
	"sync"
	"time"
)

// A Network connects hosts. All methods are safe for concurrent use, within one bubble.
type Network struct {
	delay time.Duration

	mu        sync.Mutex // guards the fields below, and those of all connections
	listeners map[netip.AddrPort]*listener
	distances map[link]time.Duration
	cut       map[link]bool
	gray      map[link]grayFaults
	off       map[netip.Addr]bool
	healed    chan struct{} // closed and replaced by Heal
	heals     int
	lastPort  uint16
	names     names
}

// A link is one direction between two hosts.
type link struct{ from, to netip.Addr }

func (l link) reverse() link { return link{l.to, l.from} }

// New returns a network with a one-way delay. That must be positive: otherwise a client that sends
// requests in a loop would keep virtual time from advancing.
func New(delay time.Duration) *Network {
	return &Network{
		delay: delay, listeners: make(map[netip.AddrPort]*listener), cut: make(map[link]bool),
		gray: make(map[link]grayFaults), off: make(map[netip.Addr]bool), healed: make(chan struct{}),
		distances: make(map[link]time.Duration),
	}
}

// Host returns the host with an IP address. It panics if that is malformed.
func (n *Network) Host(ip string) Host { return Host{n, netip.MustParseAddr(ip)} }

// Separate adds a distance to the one-way delay between two hosts. That is no fault, so it outlasts
// Heal.
func (n *Network) Separate(a, b Host, distance time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.distances[link{a.ip, b.ip}] = distance
	n.distances[link{b.ip, a.ip}] = distance
}

// delayOf returns a link's one-way delay. The caller holds mu.
func (n *Network) delayOf(l link) time.Duration { return n.delay + n.distances[l] }

// Cut stops all traffic in one direction, including what is in flight, until Heal.
func (n *Network) Cut(from, to Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[link{from.ip, to.ip}] = true
}

// PowerOff hides the closing of a host's connections, until Heal. A peer learns of it only when it
// writes, or sends a keepalive.
func (n *Network) PowerOff(h Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.off[h.ip] = true
}

// Heal ends all faults.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	clear(n.gray)
	n.heals++
	clear(n.off)
	clear(n.names.slow)
	close(n.healed)
	n.healed = make(chan struct{})
}

// nextPort returns an ephemeral port, which recurs only after all others. The caller holds mu.
func (n *Network) nextPort() uint16 {
	const first = 32768
	n.lastPort = max(n.lastPort+1, first)
	return n.lastPort
}
