package session

import (
	"container/heap"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A grant of a guarded name expires unless a mirror keeps confirming that the name's key still
// exists in the other lock service. The client does not talk to the mirror: it polls the state
// machine for the confirmed deadline (Grant.pollDeadline). Responses to later commands do not move
// a deadline that it has already learned: see Lease.GuardDeadline.

const (
	// pollDivisor: the client polls again after 1/pollDivisor of the remaining time.
	pollDivisor = 3
	// pollIntervalMin is the shortest time between two polls.
	pollIntervalMin = 100 * time.Millisecond
)

// guardHeap orders the grants of guarded names by deadline.
type guardHeap struct{ grantHeap }

func (h guardHeap) Less(i, k int) bool { return h.grantHeap[i].ends < h.grantHeap[k].ends }

// heapOf returns the heap that contains the grant while it is held.
func (s *Session) heapOf(g *Grant) heap.Interface {
	if g.since != 0 {
		return &s.guards
	}
	return &s.maxHolds
}

// ownDeadline returns the local time at which the grant ends even if the session continues, or
// false if there is none. It is 0 for a guarded grant whose deadline this process cannot know. mu
// must be held.
func (s *Session) ownDeadline(g *Grant) (at time.Duration, ok bool) {
	switch {
	case g.since != 0:
		return g.ends, true
	case g.until != 0:
		return s.holdDeadline(g), true
	}
	return 0, false
}

// updateDeadline applies a reported deadline, unless the report is stale. mu must be held.
func (s *Session) updateDeadline(g *Grant, until, since api.Instant) {
	ends, known := s.lease.GuardDeadline(since, until)
	switch {
	case g.since == 0 && since == 0: // not guarded
		if g.heapIndex < 0 || until <= g.until {
			return
		}
		g.until = until
	case g.since == 0: // no longer guarded, and this report is stale
		return
	case since == 0: // no longer guarded
		if g.heapIndex >= 0 {
			heap.Remove(&s.guards, g.heapIndex)
		}
		g.until, g.since = until, 0
		if until != 0 && g.confirmed {
			heap.Push(&s.maxHolds, g)
		}
		return
	case !known || ends <= g.ends:
		return
	default:
		g.ends = ends
	}
	if g.heapIndex >= 0 {
		heap.Fix(s.heapOf(g), g.heapIndex)
	}
}

// pollDeadline polls for the grant's confirmed deadline until the grant ends.
func (g *Grant) pollDeadline() {
	s := g.session
	for {
		s.mu.Lock()
		left, over := g.ends-s.now(), g.cause != nil || g.since == 0
		s.unlock()
		if over {
			return
		}
		timer := time.NewTimer(max(left/pollDivisor, pollIntervalMin))
		select {
		case <-timer.C:
		case <-g.over:
		case <-s.ctx.Done():
		}
		timer.Stop()
		// 1 ns extends nothing. After an error the grant has ended, or will expire on time.
		_ = g.extend(s.ctx, 1)
	}
}
