package session

import (
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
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

// warnDivisor: by default, the client warns when 1/warnDivisor of the TTL less the margin is left.
// By then one renewal has failed and further ones have been sent.
const warnDivisor = 3

// warnBeforeMax returns the longest WarnBefore that causes no warning between two renewals.
func warnBeforeMax(ttl time.Duration) time.Duration {
	longest := ttl/renewDivisor + ttl/renewDivisor/renewJitter
	return ttl - lease.Margin(ttl) - longest - ttl/(4*renewDivisor) // leave time for the response
}

// warnBefore returns how long before the end of a session with this TTL to warn.
func (o *Config) warnBefore(ttl time.Duration) time.Duration {
	if o.WarnBefore != 0 {
		return o.WarnBefore
	}
	return min((ttl-lease.Margin(ttl))/warnDivisor, warnBeforeMax(ttl))
}

// warnAt returns when to warn, or false if nothing is held or the warning was already sent. mu must
// be held.
func (s *Session) warnAt() (at time.Duration, ok bool) {
	if s.held == 0 || s.warned || s.client.config.OnWarning == nil {
		return 0, false
	}
	return s.lease.Deadline() - s.client.config.warnBefore(s.ttl), true
}

// warnIfDue sends WarnEndangered if it is due. mu must be held.
func (s *Session) warnIfDue(now time.Duration) {
	if at, ok := s.warnAt(); ok && now >= at && now < s.lease.Deadline() {
		held := s.heldGrants()
		s.warned = len(held) > 0
		if s.warned {
			s.client.warnings.add(Warning{Kind: WarnEndangered, Grants: held, Until: s.wallTime(s.lease.Deadline())})
		}
	}
}

// endWarning sends w if a warning is outstanding. mu must be held.
func (s *Session) endWarning(w Warning) {
	if s.warned {
		s.warned = false
		s.client.warnings.add(w)
	}
}

// checkAverted ends a warning if the lease has been extended far enough. mu must be held.
func (s *Session) checkAverted(now time.Duration) {
	if s.warned && now < s.lease.Deadline()-s.client.config.warnBefore(s.ttl) {
		s.endWarning(Warning{Kind: WarnAverted, Grants: s.heldGrants()})
	}
}

// warnLost sends WarnLost if a warning is outstanding. Call it before finishing the grants. mu must
// be held.
func (s *Session) warnLost(cause error) {
	switch {
	case !s.warned:
	case errors.Is(cause, backend.ErrClosed): // the application closed the client
		s.warned = false
	default:
		s.endWarning(Warning{Kind: WarnLost, Grants: s.heldGrants(), Cause: cause})
	}
}

// heldGrants returns the grants that the application holds.
func (s *Session) heldGrants() []*Grant {
	all := make([]*Grant, 0, s.held)
	for _, g := range s.grants {
		if g.state.isHeld() {
			all = append(all, g)
		}
	}
	return all
}

// A warningQueue delivers warnings in order, one at a time, without holding a mutex. Its goroutine
// runs only while warnings are queued, and nothing waits for it, so the callback can do anything,
// even close the client.
type warningQueue struct {
	call func(Warning)

	mu      sync.Mutex // guards the fields below
	queue   []Warning
	running bool
}

// add never blocks.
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
