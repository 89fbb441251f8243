package remote

import "time"

// slowness remembers that the cluster has recently been slow rather than dead: a node responded
// after the client had begun to look for another, or a handshake was queued. The client then waits
// longer and sends fewer heartbeats. Otherwise the clients of an overloaded cluster would take each
// delay for a failure, and their dials would cause the next.
type slowness struct {
	events int // at most slowEventsMax
	last   time.Time
}

// record notes a slow response or handshake.
func (s *slowness) record() {
	s.events = min(s.recentEvents()+1, slowEventsMax)
	s.last = time.Now()
}

func (s *slowness) recentEvents() int {
	if time.Since(s.last) >= slowMemory {
		return 0
	}
	return s.events
}

// lasts reports whether the cluster has been slow repeatedly.
func (s *slowness) lasts() bool { return s.recentEvents() == slowEventsMax }

// slowBackoff returns the backoff exponent of the waits for a silent or leaderless node.
func (c *connector) slowBackoff() int {
	n := c.slowness.recentEvents()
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
