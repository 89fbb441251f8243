package fsm

import (
	"container/heap"

	"github.com/lockd-io/lockd/fsm/api"
)

// Kinds of deadlines, in the order in which simultaneous ones expire: a wait times out before its
// lock is freed.
const (
	timerWait uint8 = iota + 1
	timerGrant
	timerSession
	timerAbsence // of a disconnected session
	timerRecall  // of a cached grant
)

// A timer is a deadline in the heap. It is derived state, and not in snapshots.
type timer struct {
	timerOrder
	session api.SessionID
	seq     api.Seq // of a waiter
	index   int     // in the heap
}

// A timerOrder is what timers are sorted by.
type timerOrder struct {
	at     api.Instant
	kind   uint8
	number uint64 // ID of the waiter, grant or session: the last tiebreaker
}

func (t timerOrder) before(u timerOrder) bool {
	if t.at != u.at {
		return t.at < u.at //mutant:equivalent <= they differ
	}
	if t.kind != u.kind {
		return t.kind < u.kind //mutant:equivalent <= they differ
	}
	return t.number < u.number //mutant:equivalent <= no two timers are equal
}

// A timerHeap is a heap whose elements know their index, so that they can be removed.
type timerHeap []timerSlot

// A timerSlot has a copy of its timer's order, or each comparison would miss the cache.
type timerSlot struct {
	*timer
	order timerOrder
}

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, k int) bool { return h[i].order.before(h[k].order) }

func (h timerHeap) Swap(i, k int) {
	h[i], h[k] = h[k], h[i]
	h[i].index, h[k].index = i, k
}

func (h *timerHeap) Push(t any) { *h = append(*h, timerSlot{t.(*timer), t.(*timer).timerOrder}) }

func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	t := (*h)[last].timer
	(*h)[last] = timerSlot{}
	*h = (*h)[:last]
	return t
}

func (h *timerHeap) add(at api.Instant, kind uint8, number uint64, id api.SessionID) *timer {
	t := &timer{timerOrder: timerOrder{at, kind, number}, session: id, index: len(*h)}
	heap.Push(h, t)
	return t
}

// remove removes t, which can be nil.
func (h *timerHeap) remove(t *timer) {
	if t != nil {
		heap.Remove(h, t.index)
	}
}

// move changes the time of t.
func (h *timerHeap) move(t *timer, at api.Instant) {
	t.at = at
	(*h)[t.index].order.at = at
	heap.Fix(h, t.index)
}
