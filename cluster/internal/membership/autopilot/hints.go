package autopilot

import "sync"

// Hints are the addresses at which a Pilot has found other replicas. They exist before the Pilot,
// because the parts that it acts on need them. The zero value has none.
type Hints struct {
	mu     sync.Mutex // guards the fields below
	leader string
	listed []string
}

// Addresses returns the current Status.Leader and Status.Listed.
func (h *Hints) Addresses() (leader string, listed []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leader, h.listed
}

func (h *Hints) publish(leader string, listed []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leader, h.listed = leader, listed
}
