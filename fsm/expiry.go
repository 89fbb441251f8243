package fsm

import (
	"container/heap"

	"github.com/lockd-io/lockd/fsm/api"
)

// sweep expires what is due, ordered by deadline, kind and ID. Keyspace leases are the last kind.
// It stops after SweepMax expiries or when the budget is spent; the next entry continues.
func (s *State) sweep() {
	s.allow(s.budget.expiry)
	for n := 0; n < SweepMax && s.correctTimers(); n++ {
		before := len(s.out)
		if len(s.timers) > 0 && s.timers[0].at <= s.now && s.timers[0].at <= api.Instant(s.space.NextEnd()) {
			s.expire(s.timers[0].timer)
		} else if !s.space.Expire(int64(s.now), (*keyspaceLocks)(s)) {
			return
		}
		s.steps += s.space.Steps()
		s.handOver()
		s.countOutcomes(before)
		s.expiring = Expiry{}
	}
}

// An Expiry identifies a session, or one of its waits or grants, whose deadline has passed.
type Expiry struct {
	Session api.SessionID
	Name    string // the first lock of the wait or grant; empty for the session itself
}

// Expiring returns the expiry at which Apply has panicked, or false if there was none.
func (s *State) Expiring() (Expiry, bool) { return s.expiring, s.expiring != Expiry{} }

// correctTimers reschedules the earliest timers for as long as they belong to sessions or leases
// that were since renewed. There can be a million after an election. It returns false if the budget
// runs out before the earliest timer is accurate.
func (s *State) correctTimers() bool {
	for !s.isSpent() {
		if !s.correctTimer() && !s.space.CorrectEnd() {
			return true
		}
		s.steps += changeSteps
	}
	return false
}

func (s *State) correctTimer() bool {
	if len(s.timers) == 0 || s.timers[0].kind != timerSession {
		return false
	}
	t := s.timers[0].timer
	ss := s.session(t.session)
	if ss.deadline <= t.at {
		return false
	}
	ss = s.own(ss)
	ss.timerAt = ss.deadline
	s.timers.move(t, ss.timerAt)
	return true
}

// NextDeadline returns the earliest time at which something might expire. Expiry requires an entry,
// which can be empty.
func (s *State) NextDeadline() (api.Instant, bool) {
	next := api.Instant(s.space.NextEnd())
	if end := s.recovery.graceEnd; end > 0 {
		next = min(next, end)
	}
	if len(s.timers) > 0 {
		next = min(next, s.timers[0].at)
	}
	if s.audit.next != 0 && !s.winding.begun {
		next = min(next, s.audit.periodEnd)
	}
	if s.ended.Len() > 0 || s.presenceUpdates.Len() > 0 || s.backlog.Len() > 0 && !s.winding.begun {
		return s.now, true
	}
	_, leases := s.space.Sizes()
	return next, next < api.InstantMax || len(s.timers)+leases > 0
}

func (s *State) expire(t *timer) {
	s.expiring = Expiry{Session: t.session}
	switch t.kind {
	case timerWait:
		w := s.waiter(t.session, t.seq)
		s.expiring.Name = w.specs[0].Name
		s.noteTimeout(w)
		s.refuseWaiter(w, api.StatusTimeout)
		s.refuseKey(&w.request, api.StatusTimeout) // hook
	case timerGrant:
		g := s.grant(t.session, api.GrantID(t.number))
		s.expiring.Name = g.name
		s.loseGrant(g, api.StatusMaxHold)
	case timerAbsence:
		s.becomeAbsent(t.session) // veto
	case timerSession:
		s.endSession(s.session(t.session), api.StatusSessionGone)
	}
}

// Kinds of deadlines, in the order in which simultaneous ones expire: a wait times out before its
// lock is freed.
const (
	timerWait uint8 = iota + 1
	timerGrant
	timerSession
	timerAbsence // of a disconnected session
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
		return t.at < u.at
	}
	if t.kind != u.kind {
		return t.kind < u.kind
	}
	return t.number < u.number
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
