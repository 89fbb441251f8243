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
	s.signs = min(s.doublings()+1, slowSignsMax)
	s.last = time.Now()
}

// doublings returns how often to double a timeout.
func (s *slowness) doublings() int {
	if time.Since(s.last) >= slowMemory {
		return 0
	}
	return s.signs
}
