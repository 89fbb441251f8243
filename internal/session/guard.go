package session

import (
	"container/heap"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// Grants of guarded names end by themselves, unless a mirror confirms again and again that the name's
// key in another lock service is still there. The client does not see the mirror: it asks the machine
// until when the grant is confirmed (Grant.keep). An end that it has learnt does not move when later
// commands are answered: see belief.untilOf.

const (
	// keepShare: the client asks again after this share of the time that is left.
	keepShare = 3
	// keepPauseMin is the shortest pause between two questions.
	keepPauseMin = 100 * time.Millisecond
)

// guardHeap has grants of guarded names, in the order of their ends.
type guardHeap struct{ grantHeap }

// Less is for package heap.
func (h guardHeap) Less(i, k int) bool { return h.grantHeap[i].ends < h.grantHeap[k].ends }

// heapOf is the heap that has the grant while it is held.
func (s *Session) heapOf(g *Grant) heap.Interface {
	if g.since != 0 {
		return &s.guards
	}
	return &s.maxHolds
}

// ownEnd is the local time at which the grant ends even if the session does not; false if there is
// none. It is 0 if a guarded grant has an end that this process cannot know. mu is held.
func (s *Session) ownEnd(g *Grant) (at time.Duration, any bool) {
	switch {
	case g.since != 0:
		return g.ends, true
	case g.until != 0:
		return s.belief.until(g.until), true
	}
	return 0, false
}

// learnEnd uses the news of when the grant ends, which may be older than what is known. mu is held.
func (s *Session) learnEnd(g *Grant, until, since fsm.Instant) {
	ends, known := s.belief.untilOf(since, until)
	switch {
	case g.since == 0 && since == 0: // not guarded
		if g.place < 0 || until <= g.until {
			return
		}
		g.until = until
	case g.since == 0: // no longer guarded, and this is older news
		return
	case since == 0: // no longer guarded
		if g.place >= 0 {
			heap.Remove(&s.guards, g.place)
		}
		if g.until, g.since = until, 0; until != 0 && g.confirmed {
			heap.Push(&s.maxHolds, g)
		}
		return
	case !known || ends <= g.ends:
		return
	default:
		g.ends = ends
	}
	if g.place >= 0 {
		heap.Fix(s.heapOf(g), g.place)
	}
}

// keep asks until when the grant is confirmed, until it has ended.
func (g *Grant) keep() {
	s := g.session
	for {
		s.mu.Lock()
		left, over := g.ends-s.now(), g.cause != nil || g.since == 0
		s.unlock()
		if over {
			return
		}
		timer := time.NewTimer(max(left/keepShare, keepPauseMin))
		select {
		case <-timer.C:
		case <-g.over:
		case <-s.ctx.Done():
		}
		timer.Stop()
		g.askEnd()
	}
}

// askEnd asks when the grant ends. An error needs no action: the grant has ended, or ends in time.
func (g *Grant) askEnd() { _ = g.extend(g.session.ctx, 1) } // 1 ns moves no end

// learnEnds waits until the ends of resumed grants are known. The client counts them from its own
// commands, so they must have been confirmed since it resumed the session.
func (s *Session) learnEnds(grants []*Grant) {
	for _, g := range grants {
		for s.isUnknown(g) {
			if g.askEnd(); s.isUnknown(g) && !wait.For(s.ctx, nil, min(s.ttl/doubtShare, keepPauseMin)) {
				return
			}
		}
	}
}

func (s *Session) isUnknown(g *Grant) bool {
	s.mu.Lock()
	defer s.unlock()
	return g.cause == nil && g.since != 0 && g.ends == 0
}
