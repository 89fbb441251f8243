package session

import (
	"container/heap"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// lapse ends the grants that the client no longer believes in at the local time now, and
// releases them: the session may still be open (machine time stops while there is no
// leader), and then nobody else would release them. A lapsed grant never becomes valid
// again. mu is held.
func (s *Session) lapse(now time.Duration) {
	//fault:local-lease-never-expires false
	if s.held > 0 && now >= s.belief.sessionUntil() {
		cause := fmt.Errorf("%w: the session was not renewed in time", backend.ErrLost)
		s.warnLost(cause)
		for _, g := range s.grants {
			if g.confirmed {
				s.lapseOne(g, cause)
			}
		}
	}
	for len(s.maxHolds) > 0 && now >= s.belief.until(s.maxHolds[0].until) {
		s.lapseOne(s.maxHolds[0], fmt.Errorf("%w: its max hold has passed", backend.ErrLost))
	}
	for len(s.guards.grantHeap) > 0 && now >= s.guards.grantHeap[0].ends {
		s.lapseOne(s.guards.grantHeap[0], fmt.Errorf("%w: its key in the other lock service was not confirmed in time", backend.ErrLost))
	}
}

func (s *Session) lapseOne(g *Grant, cause error) {
	s.finish(g, cause)
	s.drop(drop{grant: g.id, lapsed: true, had: true})
}

// nextLapse is when lapse will end a grant.
func (s *Session) nextLapse() (at time.Duration, any bool) {
	if s.held == 0 {
		return 0, false
	}
	at = s.belief.sessionUntil()
	if len(s.maxHolds) > 0 {
		at = min(at, s.belief.until(s.maxHolds[0].until))
	}
	if len(s.guards.grantHeap) > 0 {
		at = min(at, s.guards.grantHeap[0].ends)
	}
	return at, true
}

// grantHeap orders grants by the end of their MaxHold.
type grantHeap []*Grant

func (h grantHeap) Len() int           { return len(h) }
func (h grantHeap) Less(i, k int) bool { return h[i].until < h[k].until }
func (h grantHeap) Swap(i, k int) {
	h[i], h[k] = h[k], h[i]
	h[i].place, h[k].place = i, k
}

// Push and Pop are for package heap.
func (h *grantHeap) Push(g any) {
	g.(*Grant).place = len(*h)
	*h = append(*h, g.(*Grant))
}

// Pop removes the last.
func (h *grantHeap) Pop() any {
	last := len(*h) - 1
	g := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	g.place = -1
	return g
}

var _ heap.Interface = (*grantHeap)(nil)
