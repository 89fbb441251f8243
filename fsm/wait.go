package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/quota"
)

// A waiter is a parked acquire. It is in the queue of each of its names, in the global
// order of all waiters. It is immutable, except for its timer.
type waiter struct {
	request
	hash     uint64 // of the command, to recognize a repeat
	wants    []LockSpec
	entries  []queueEntry // derived: one for each of wants
	since    Instant
	deadline Instant // when the wait times out; 0 is never
	timer    *timer  // derived
	try      bool    // it did not want to wait: only for the key of a guarded name
	denied   bool    // another client had the key of its guarded name
}

// A queueEntry is a waiter's place in the queue of one name.
type queueEntry struct {
	waiter *waiter
	want   *LockSpec
}

func parkedLess(a, b *waiter) bool {
	if a.sender != b.sender {
		return a.sender < b.sender
	}
	return a.seq < b.seq
}

func queueLess(a, b *queueEntry) bool {
	if a.want.Name != b.want.Name {
		return a.want.Name < b.want.Name
	}
	return a.waiter.before(&b.waiter.request)
}

// firstOf is where the queue of a name begins.
func firstOf(name string) *queueEntry {
	return &queueEntry{waiter: &waiter{request: request{converts: 1}}, want: &LockSpec{Name: name}}
}

// onBehalf tells whether w waits on behalf of another session, which may end before, or of nobody.
func (w *waiter) onBehalf() bool { return w.session != w.sender }

// isPlace tells whether w is the wait of an etcd client's key.
func (w *waiter) isPlace() bool { return w.kind == holderKey }

// ofSession tells whether w waits for the session that has sent the acquire.
func (w *waiter) ofSession() bool { return !w.onBehalf() && !w.isPlace() }

// mayHaveKey tells whether w may wait for a guarded name.
func (w *waiter) mayHaveKey() bool { return w.ofSession() && w.minHold == 0 && w.converts == 0 }

// park queues an acquire behind all others of its names. One that does not want to wait only waits
// for the key of a guarded name.
func (s *State) park(r request, wants []LockSpec, wait Duration, hash uint64) Result {
	s.lastWaiter++
	r.owner, r.turn = r.keptOwner(), s.lastWaiter
	if s.nested.Len()+len(r.within) > WaitersMax {
		r.within = r.within[:min(r.converts, 1)] // only what it converts stays: a deadlock may not be found, but it has its place
	}
	w := &waiter{request: r, hash: hash, wants: slices.Clone(wants), since: s.now}
	for i := range w.wants {
		w.wants[i].Name = s.useLock(&w.wants[i]).name
	}
	switch {
	case wait > 0:
		w.deadline = s.now.Add(wait)
	case wait == 0:
		w.deadline, w.try = s.now.Add(GuardWait), true
	}
	s.noteWait(ChangeQueued, w, StatusOK)
	place := s.enqueue(w)
	for i := range w.wants {
		if l := s.lock(w.wants[i].Name); l.shown && w.converts == 0 { // its hold has a key already
			s.addPlaceholder(l, w.holder, w.turn, 0)
		}
	}
	return Result{Status: StatusQueued, Position: place}
}

// enqueue adds w to its tables and returns its position in the longest queue.
func (s *State) enqueue(w *waiter) (place uint32) {
	if w.deadline > 0 {
		w.timer = s.timers.add(w.deadline, timerWait, uint64(w.turn), w.sender)
		w.timer.seq = w.seq
	}
	s.parked.ReplaceOrInsert(w)
	if w.onBehalf() {
		s.onBehalf.ReplaceOrInsert(w)
	}
	s.nest(w)
	s.quotas.Add(w.identity, quota.Waiters, len(w.wants))
	if ss := s.session(w.sender); ss != nil {
		s.own(ss).waiting += uint32(len(w.wants))
	}
	s.steps += changeSteps * (1 + len(w.wants) + len(w.within))
	w.entries = make([]queueEntry, len(w.wants))
	for i := range w.entries {
		w.entries[i] = queueEntry{waiter: w, want: &w.wants[i]}
		s.queues.ReplaceOrInsert(&w.entries[i])
		s.ownerQueues.ReplaceOrInsert(&w.entries[i])
		l := s.ownLock(s.lock(w.wants[i].Name))
		if !s.reenters(l, &w.holder, w.wants[i].Mode) {
			s.lines.ReplaceOrInsert(&w.entries[i])
		}
		l.waiting++
		place = max(place, l.waiting)
	}
	if w.converts != 0 {
		return s.placeOf(w)
	}
	return place
}

// withdraw removes a waiter from its queues.
func (s *State) withdraw(w *waiter, why Status) {
	s.noteWait(ChangeLeft, w, why)
	if s.placeholders.Len() > 0 {
		for i := range w.wants {
			s.removePlaceholder(w.wants[i].Name, w.holder, w.turn)
		}
	}
	s.dequeue(w)
}

// dequeue removes a waiter from its tables.
func (s *State) dequeue(w *waiter) {
	s.parked.Delete(w)
	if w.onBehalf() {
		s.onBehalf.Delete(w)
	}
	for _, ref := range w.within {
		s.nested.Delete(nestedWait{ref, w})
	}
	s.timers.remove(w.timer)
	s.quotas.Add(w.identity, quota.Waiters, -len(w.wants))
	if ss := s.session(w.sender); ss != nil {
		s.own(ss).waiting -= uint32(len(w.wants))
	}
	s.steps += changeSteps * (1 + len(w.wants) + len(w.within))
	for i := range w.entries {
		s.queues.Delete(&w.entries[i])
		s.ownerQueues.Delete(&w.entries[i])
		s.lines.Delete(&w.entries[i])
		l := s.ownLock(s.lock(w.wants[i].Name))
		l.waiting--
	}
}

// endWait ends the wait of w, which has left its queues, with r. That is an event and, until
// the acquire is settled, its answer, too. Otherwise, once the event is
// acknowledged, a late copy of the acquire would look new, and would get a grant that the
// client does not know.
func (s *State) endWait(w *waiter, r Result) {
	if w.isPlace() {
		s.awaited = true // it was granted: nothing else ends the wait of a place but its key
		return
	}
	ss := s.session(w.sender)
	if ss == nil {
		return
	}
	ss = s.own(ss)
	r = s.addEvent(ss, OutcomeGranted, w.seq, r)
	if !ss.isSettled(w.seq) {
		s.keep(ss, answer{seq: w.seq, hash: w.hash, result: r})
	}
}

// walkQueue visits the queue of a name from its head until visit returns false. A walk
// within another walk needs its own probe, since the tree still uses that of the first.
func (s *State) walkQueue(p *queueProbe, name string, visit func(*queueEntry) bool) {
	p.want.Name, p.waiter.turn, p.waiter.converts = name, 0, 1
	p.entry = queueEntry{waiter: &p.waiter, want: &p.want}
	s.queues.AscendGreaterOrEqual(&p.entry, func(e *queueEntry) bool {
		return e.want.Name == name && visit(e)
	})
}

// queuedAgain answers a repeat of an acquire that still waits.
func (s *State) queuedAgain(w *waiter) Result {
	return Result{Status: StatusQueued, At: s.now, Index: s.applied, Position: s.placeOf(w)}
}

// placeOf is the position of w in the longest of its queues, from 1, or somewhat more if that would take too
// long to find out: clients may ask all the time. Before a conversion there are only others of the same
// grant, which end with it.
func (s *State) placeOf(w *waiter) (longest uint32) {
	if w.converts != 0 {
		return 1
	}
	visits := 0
	for i := range w.wants {
		place, found := uint32(0), false
		s.walkQueue(&s.probe.outer, w.wants[i].Name, func(e *queueEntry) bool {
			place, found = place+1, e.waiter == w
			visits++
			return !found && visits < placeVisitsMax
		})
		if !found {
			place = s.lock(w.wants[i].Name).waiting
		}
		longest = max(longest, place)
	}
	s.steps += visits
	return longest
}

func (s *State) waitersOf(id SessionID) []*waiter {
	return while(s.parked, &waiter{request: request{sender: id}}, func(w *waiter) bool { return w.sender == id })
}
