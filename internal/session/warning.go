package session

import (
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Warning announces or withdraws the imminent loss of all grants: see lockapi.Warning.
type Warning struct {
	Kind   string
	Grants []*Grant
	Until  time.Time
	Cause  error
}

// The kinds of warnings.
const (
	WarnEndangered = "endangered"
	WarnAverted    = "averted"
	WarnLost       = "lost"
)

// warnShare: without Options.WarnBefore, a client warns when this share of its TTL, without
// the margin, is left. One renewal has then failed, and others were sent.
const warnShare = 3

// warnMost is the longest WarnBefore that causes no warning between two renewals.
func warnMost(ttl time.Duration) time.Duration {
	longest := ttl/renewShare + ttl/renewShare/renewJitter
	return ttl - marginOf(ttl) - longest - ttl/(4*renewShare) // with some time for the answer
}

// warnBefore is how long before the end of a session with this TTL to warn.
func (o *Config) warnBefore(ttl time.Duration) time.Duration {
	before := o.WarnBefore
	if before == 0 {
		before = (ttl - marginOf(ttl)) / warnShare
	}
	return min(before, warnMost(ttl)) // a session that was resumed may have another TTL
}

// warnAt is when to warn of the end of the session; false if nothing is held, or after the
// warning. mu is held.
func (s *Session) warnAt() (at time.Duration, any bool) {
	if s.held == 0 || s.warned || s.client.config.OnWarning == nil {
		return 0, false
	}
	return s.belief.sessionUntil() - s.client.config.warnBefore(s.ttl), true
}

// watch warns if it is time to. mu is held.
func (s *Session) watch(now time.Duration) {
	if at, any := s.warnAt(); any && now >= at && now < s.belief.sessionUntil() {
		s.warned = true
		s.client.warnings.add(Warning{
			Kind: WarnEndangered, Grants: s.heldGrants(), Until: s.wallTime(s.belief.sessionUntil()),
		})
	}
}

// endWarning sends w if there was a warning before. mu is held.
func (s *Session) endWarning(w Warning) {
	if s.warned {
		s.warned = false
		s.client.warnings.add(w)
	}
}

// checkAverted ends a warning if the session was renewed for long enough. mu is held.
func (s *Session) checkAverted(now time.Duration) {
	if s.warned && now < s.belief.sessionUntil()-s.client.config.warnBefore(s.ttl) {
		s.endWarning(Warning{Kind: WarnAverted, Grants: s.heldGrants()})
	}
}

// warnLost sends WarnLost, if there was a warning before. Call it before finishing the grants.
// mu is held.
func (s *Session) warnLost(cause error) {
	switch {
	case !s.warned:
	case errors.Is(cause, backend.ErrClosed): // the application has closed the client
		s.warned = false
	default:
		s.endWarning(Warning{Kind: WarnLost, Grants: s.heldGrants(), Cause: cause})
	}
}

// heldGrants are the grants that the application has.
func (s *Session) heldGrants() []*Grant {
	all := make([]*Grant, 0, s.held)
	for _, g := range s.grants {
		if g.confirmed {
			all = append(all, g)
		}
	}
	return all
}

// A warningQueue calls the application with warnings: in order, one at a time, without
// holding a mutex. Its goroutine runs only while there are warnings, and nobody waits for it,
// so that the application may do anything, even close the client.
type warningQueue struct {
	call func(Warning)

	mu      sync.Mutex // guards the fields below
	queue   []Warning
	running bool
}

// add does not block.
func (h *warningQueue) add(w Warning) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queue = append(h.queue, w)
	if !h.running {
		h.running = true
		go h.run()
	}
}

func (h *warningQueue) run() {
	for {
		h.mu.Lock()
		if len(h.queue) == 0 {
			h.running = false
			h.mu.Unlock()
			return
		}
		w := h.queue[0]
		h.queue = h.queue[1:]
		h.mu.Unlock()
		h.call(w)
	}
}
