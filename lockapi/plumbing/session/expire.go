package session

import (
	"container/heap"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

var errMaxHold = fmt.Errorf("%w: its max hold expired", backend.ErrLost)

// expire ends the grants whose max hold has passed at local time now, and interrupts the others if
// the local lease has run out. mu must be held.
func (s *Session) expire(now time.Duration) {
	var lapse error
	//fault:local-lease-never-expires false
	if s.held > 0 && now >= s.lease.Deadline() {
		lapse = &interruption{s.client.expiryError(), s}
		s.warnLost(lapse)
	}
	for len(s.maxHolds) > 0 {
		// A longer hold's deadline is only that of the lease (L2).
		deadline := s.holdDeadline(s.maxHolds[0])
		//fault:max-hold-revived now < deadline -> now < deadline || lapse != nil
		if now < deadline || deadline >= s.lease.Deadline() {
			break
		}
		s.expireGrant(s.maxHolds[0], errMaxHold)
	}
	s.expireDetaching(now)
	if lapse != nil {
		s.interrupt(lapse, now)
	}
}

// holdDeadline returns the local time at which a grant's MaxHold ends. mu must be held.
func (s *Session) holdDeadline(g *Grant) time.Duration {
	// Only the first to end sees every sample. Its deadline is safe for all later ones.
	if len(s.maxHolds) > 0 && s.maxHolds[0].until <= g.until {
		g.ends = max(g.ends, s.maxHolds[0].ends)
	}
	g.ends = s.lease.HoldDeadline(g.until, g.ends)
	return g.ends
}

// nextExpiry returns when expire will next end a grant.
func (s *Session) nextExpiry() (at time.Duration, ok bool) {
	if s.held == 0 {
		return 0, false
	}
	at = s.lease.Deadline()
	if len(s.maxHolds) > 0 {
		at = min(at, s.holdDeadline(s.maxHolds[0]))
	}
	return at, true
}

// grantHeap orders grants by the end of their MaxHold.
type grantHeap []*Grant

func (h grantHeap) Len() int { return len(h) }

func (h grantHeap) Less(i, k int) bool { return h[i].until < h[k].until }
func (h grantHeap) Swap(i, k int) {
	h[i], h[k] = h[k], h[i]
	h[i].heapIndex, h[k].heapIndex = i, k
}

func (h *grantHeap) Push(g any) {
	g.(*Grant).heapIndex = len(*h)
	*h = append(*h, g.(*Grant))
}

func (h *grantHeap) Pop() any {
	last := len(*h) - 1
	g := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	g.heapIndex = -1
	return g
}

var _ heap.Interface = (*grantHeap)(nil)
