package memnet

import "time"

// grayFaults are those of a link that passes some traffic. The zero value has none.
type grayFaults struct {
	dropsDials     bool
	packetSizeMax  int
	bytesPerSecond int
}

// DropDials drops one host's attempts to connect to another, until Heal. Open connections still
// work, as after a new rule in a firewall that tracks them.
func (n *Network) DropDials(from, to Host) {
	n.degrade(from, to, func(f *grayFaults) { f.dropsDials = true })
}

// DropLarge drops the packets of more than size bytes in one direction, until Heal, as a wrong MTU
// does. What a connection writes at one instant is a packet. A dropped one blocks all that follow.
func (n *Network) DropLarge(from, to Host, size int) {
	n.degrade(from, to, func(f *grayFaults) { f.packetSizeMax = size })
}

// Throttle limits each connection's rate in one direction, until Heal.
func (n *Network) Throttle(from, to Host, bytesPerSecond int) {
	n.degrade(from, to, func(f *grayFaults) { f.bytesPerSecond = bytesPerSecond })
}

func (n *Network) degrade(from, to Host, change func(*grayFaults)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	over := link{from.ip, to.ip}
	faults := n.gray[over]
	change(&faults)
	n.gray[over] = faults
}

// A holdUp delays a segment, unless the network is healed first.
type holdUp struct {
	until time.Time
	heals int // the network's, when the segment was sent
}

// An outflow is what a connection has sent since the network was last healed.
type outflow struct {
	holdUp      // of the last segment
	packetSize  int
	packetBegan time.Time
}

// never is longer than any test.
const never = 1000 * time.Hour

// holdUp returns how gray faults delay the connection's next segment. The caller holds mu.
func (c *conn) holdUp(size int) holdUp {
	faults, out, now := c.network.gray[link{c.at.Addr(), c.peer.at.Addr()}], &c.outgoing, time.Now()
	if out.heals != c.network.heals || out.until.Before(now) {
		out.holdUp = holdUp{now, c.network.heals}
	}
	if !out.packetBegan.Equal(now) {
		out.packetSize, out.packetBegan = 0, now
	}
	out.packetSize += size
	if faults.packetSizeMax > 0 && out.packetSize > faults.packetSizeMax {
		out.until = now.Add(never)
	}
	if faults.bytesPerSecond > 0 {
		out.until = out.until.Add(time.Duration(size) * time.Second / time.Duration(faults.bytesPerSecond))
	}
	return out.holdUp
}

// arrival returns when a segment arrives, unless its link is cut. The caller holds mu.
func (n *Network) arrival(s segment) time.Time {
	if s.holdUp.heals == n.heals && s.holdUp.until.After(s.arrival) {
		return s.holdUp.until
	}
	return s.arrival
}
