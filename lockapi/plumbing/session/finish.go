package session

import (
	"container/heap"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

var errGone = fmt.Errorf("%w: the service no longer has the grant", backend.ErrLost)

// lose ends a grant that the service no longer has, whether it is valid or retained. mu must be
// held.
func (s *Session) lose(g *Grant, cause error) {
	if isInterrupted(g.cause) {
		g.cause = cause
	}
	s.finish(g, cause)
	s.endRetention(g)
}

// finish makes a valid grant fail its checks; unlock then cancels its contexts. mu must be held.
func (s *Session) finish(g *Grant, cause error) {
	if g.cause != nil {
		return
	}
	s.endRetention(g)
	g.cause = cause
	delete(s.grants, g.id)
	if g.confirmed {
		s.held--
		if s.held == 0 {
			s.endWarning(Warning{Kind: WarnAverted})
		}
	}
	if g.heapIndex >= 0 {
		heap.Remove(&s.maxHolds, g.heapIndex)
	}
	lost := g.confirmed && errors.Is(cause, backend.ErrLost)
	if lost {
		g.lost(cause)
	}
	var ended *period
	if g.contexts != nil {
		g.contexts.end(cause)
		ended = g.contexts.current
	}
	if ended != nil || lost {
		s.ended = append(s.ended, ending{g, cause, ended})
	}
}

// hold hands the grant to the application if it is valid now, and reports whether it did.
func (s *Session) hold(g *Grant, now time.Duration) bool {
	if now >= s.validUntil(g) {
		return false
	}
	g.confirmed = true
	s.held++
	if g.until != 0 {
		heap.Push(&s.maxHolds, g)
	}
	if s.validUntil(g) < s.renewals.nextCheck {
		s.wakeRenewals() // otherwise the grant's context would be canceled late
	}
	return true
}

// needsRenewal reports whether a new grant would lose much of its MaxHold to an old sample.
func (s *Session) needsRenewal(g *Grant, now time.Duration) bool {
	return g.until != 0 && s.lease.IsStale(g.until, now)
}

func (s *Session) validUntil(g *Grant) time.Duration {
	until := s.lease.Deadline()
	if g.until != 0 {
		until = min(until, s.holdDeadline(g))
	}
	if d := s.detachOf(g); d != nil {
		until = min(until, d.ends)
	}
	return until
}

// deadlinePassed reports whether the grant's MaxHold has expired beyond what a renewal could
// change, as shown by a command that was sent after asked.
func (s *Session) deadlinePassed(g *Grant, now, asked time.Duration) bool {
	if g.until == 0 || s.lease.LastSent() < asked {
		return false
	}
	return now < s.lease.Deadline() && now >= s.holdDeadline(g)
}
