package session

import (
	"container/heap"
	"errors"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// finish ends a grant; unlock then ends its context. mu is held.
func (s *Session) finish(g *Grant, cause error) {
	if g.cause != nil {
		return
	}
	g.cause = cause
	delete(s.grants, g.id)
	if g.confirmed {
		if s.held--; s.held == 0 {
			s.endWarning(Warning{Kind: WarnAverted})
		}
	}
	if g.place >= 0 {
		heap.Remove(s.heapOf(g), g.place)
	}
	if g.over != nil {
		close(g.over)
	}
	if g.cancel != nil || g.confirmed && errors.Is(cause, backend.ErrLost) {
		s.ended = append(s.ended, ending{g, g.cancel})
	}
}

// hold marks the grant as held by the application, if it is valid now.
func (s *Session) hold(g *Grant, now time.Duration) bool {
	if now >= s.validUntil(g) {
		return false
	}
	g.confirmed = true
	s.held++
	if g.since != 0 {
		g.over = make(chan struct{})
		s.spawn(g.keep)
	}
	if g.until != 0 {
		heap.Push(s.heapOf(g), g)
	}
	if s.validUntil(g) < s.renewals.nextCheck {
		s.wakeRenewals() // or the grant's context would end too late
	}
	return true
}

func (s *Session) validUntil(g *Grant) time.Duration {
	until := s.belief.sessionUntil()
	if own, any := s.ownEnd(g); any {
		until = min(until, own)
	}
	return until
}

// deadlinePassed tells whether the grant's MaxHold has passed, which no renewal can change:
// a command that was sent after asked has shown that. The end of a guarded grant does not move.
func (s *Session) deadlinePassed(g *Grant, now, asked time.Duration) bool {
	if g.since != 0 {
		return now >= g.ends
	}
	return g.until != 0 && s.creditedSent >= asked && now >= s.belief.until(g.until)
}
