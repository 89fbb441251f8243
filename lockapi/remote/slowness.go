package remote

import "time"

// slowness remembers that the cluster has recently been slow rather than dead: a node responded
// after the client had begun to look for another, or a handshake was queued. The client then waits
// longer and sends fewer heartbeats. Otherwise the clients of an overloaded cluster would take each
// delay for a failure, and their dials would cause the next.
type slowness struct {
	signs int // at most slowSignsMax
	last  time.Time
}

// record notes a sign of slowness.
func (s *slowness) record() {
	s.signs = min(s.recentSigns()+1, slowSignsMax)
	s.last = time.Now()
}

func (s *slowness) recentSigns() int {
	if time.Since(s.last) >= slowMemory {
		return 0
	}
	return s.signs
}

// lasts reports whether the cluster has been slow repeatedly.
func (s *slowness) lasts() bool { return s.recentSigns() == slowSignsMax }

// slowDoublings returns how often to double the waits for a silent or leaderless node.
func (c *connector) slowDoublings() int {
	n := c.slowness.recentSigns()
	for n > 0 && silentChecks*checkInterval<<n > c.b.leaseLimit() {
		n--
	}
	return n
}

// leaseLimit returns how long the client can wait for a failed node, and still renew in time.
func (b *Backend) leaseLimit() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.shortestTTL * 2 / 5
}
