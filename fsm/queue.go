package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A waiter is a waiting (parked) acquire. It is in the queue of each of its names, in global
// arrival order. It is immutable, except for its timer.
type waiter struct {
	request
	hash     uint64 // of the command, to recognize a retry
	specs    []api.LockSpec
	entries  []queueEntry // derived: one per spec
	since    api.Instant
	deadline api.Instant // when the wait times out; 0 means never
	timer    *timer      // derived
}

// A queueEntry is a waiter's entry in one name's queue.
type queueEntry struct {
	waiter *waiter
	spec   *api.LockSpec
}

func parkedLess(a, b *waiter) bool {
	if a.sender != b.sender {
		return a.sender < b.sender
	}
	return a.seq < b.seq
}

func queueLess(a, b *queueEntry) bool {
	if a.spec.Name != b.spec.Name {
		return a.spec.Name < b.spec.Name
	}
	return a.waiter.beforeIn(a.spec.Name, &b.waiter.request)
}

// firstOf returns a search key for the head of a name's queue.
func firstOf(name string) *queueEntry { return new(queueProbe).firstOf(name) }

// firstOf is like the function, but does not allocate. The key is a conversion with the lowest
// turn, which sorts before every waiter.
func (p *queueProbe) firstOf(name string) *queueEntry {
	p.spec.Name = name
	p.waiter.turn = 0
	p.waiter.converts = 1
	p.entry = queueEntry{waiter: &p.waiter, spec: &p.spec}
	return &p.entry
}

// indexOf returns the index of a name in w.specs, or -1.
func (w *waiter) indexOf(name string) int {
	return slices.IndexFunc(w.specs, func(spec api.LockSpec) bool { return spec.Name == name })
}

// entry returns w's entry in the queue of one of its names.
func (w *waiter) entry(name string) *queueEntry { return &w.entries[w.indexOf(name)] }

// onBehalf reports whether w waits for a sessionless client, or for another session, which might
// end first.
func (w *waiter) onBehalf() bool { return w.session != w.sender }

// isKeyspaceKey reports whether w is the wait of a key in the keyspace.
func (w *waiter) isKeyspaceKey() bool { return w.kind == holderKey }

// park appends an acquire to the queues of its names.
func (s *State) park(r request, specs []api.LockSpec, wait api.Duration, hash uint64) api.Result {
	s.lastWaiter++
	r.owner, r.turn = r.keptOwner(), s.lastWaiter
	s.limitNesting(&r) // hook
	w := &waiter{request: r, hash: hash, specs: slices.Clone(specs), since: s.now}
	for i := range w.specs {
		w.specs[i].Name = s.useLock(&w.specs[i]).name
	}
	if wait > 0 {
		w.deadline = s.now.Add(wait)
	}
	s.noteWait(api.ChangeQueued, w, api.StatusOK)
	s.noteUnheld(w)
	position := s.enqueue(w)
	s.afterJoiningQueues(w) // hook
	return api.Queued(position)
}

// enqueue adds w to its tables and returns its position in the longest queue.
func (s *State) enqueue(w *waiter) (position uint32) {
	if w.deadline > 0 {
		w.timer = s.timers.add(w.deadline, timerWait, uint64(w.turn), w.sender)
		w.timer.seq = w.seq
	}
	s.parked.ReplaceOrInsert(w)
	s.quotas.Add(w.identity, quota.Waiters, len(w.specs))
	if ss := s.session(w.sender); ss != nil {
		s.own(ss).waiting += uint32(len(w.specs))
	}
	s.steps += changeSteps * (1 + len(w.specs) + len(w.within))
	w.entries = make([]queueEntry, len(w.specs))
	for i := range w.entries {
		w.entries[i] = queueEntry{waiter: w, spec: &w.specs[i]}
		s.queues.ReplaceOrInsert(&w.entries[i])
		s.ownerQueues.ReplaceOrInsert(&w.entries[i])
		l := s.ownLock(s.lock(w.specs[i].Name))
		if !s.reenters(l, &w.holder, w.specs[i].Mode) && !s.isSkipped(l, w) {
			s.joinLine(&w.entries[i])
		}
		l.waiting++
		s.countPermits(l, &w.specs[i]) // hook
		position = max(position, l.waiting)
	}
	s.indexWaiter(w)      // hook
	if w.isConversion() { // not plain
		return s.positionOf(w)
	}
	return position
}

// refuseWaiter ends a wait without a grant.
func (s *State) refuseWaiter(w *waiter, why api.Status) {
	s.withdraw(w, why)
	s.wakeQueues(w)
	s.endWait(w, api.Result{Status: why})
}

// withdraw removes a waiter that is not granted from its queues. The caller must wake them (I2).
func (s *State) withdraw(w *waiter, why api.Status) {
	s.noteUnserved(w, why)
	s.leaveQueues(w, why)
	s.noteUnheld(w)
}

// leaveQueues announces the end of a wait, and removes the waiter from its queues.
func (s *State) leaveQueues(w *waiter, why api.Status) {
	s.noteWait(api.ChangeLeft, w, why)
	s.beforeLeavingQueues(w) // hook
	s.dequeue(w)
}

// dequeue removes a waiter from its tables.
func (s *State) dequeue(w *waiter) {
	s.parked.Delete(w)
	s.unindexWaiter(w) // hook
	s.timers.remove(w.timer)
	s.quotas.Add(w.identity, quota.Waiters, -len(w.specs))
	if ss := s.session(w.sender); ss != nil {
		s.own(ss).waiting -= uint32(len(w.specs))
	}
	s.steps += changeSteps * (1 + len(w.specs) + len(w.within))
	for i := range w.entries {
		s.queues.Delete(&w.entries[i])
		s.ownerQueues.Delete(&w.entries[i])
		s.leaveLine(&w.entries[i])
		l := s.ownLock(s.lock(w.specs[i].Name))
		l.waiting--
		s.uncountPermits(l, &w.specs[i]) // hook
	}
}

// endWait completes w, which has left its queues, with r. The result becomes an event and, until
// the acquire is settled, also its stored response. Otherwise a delayed duplicate would look new
// once the event is acknowledged, and would get a grant unknown to the client.
func (s *State) endWait(w *waiter, r api.Result) {
	if w.isKeyspaceKey() { // not plain
		s.awaited = true // it was granted: only deleting the key ends such a wait otherwise
		return
	}
	ss := s.session(w.sender)
	if ss == nil {
		return
	}
	ss = s.own(ss)
	r.Interrupted = w.turn <= ss.lastInterrupted
	if w.run.IsScheduled() { // not plain
		r = s.jobTable.DescribeTick(w.run, r)
	}
	r = s.addEvent(ss, api.OutcomeGranted, w.seq, r)
	if r.Status == api.StatusDeadlock {
		ss.dropCycle()
		r.DropCycle() // as in State.sequenced
	}
	if !ss.isSettled(w.seq) {
		s.keep(ss, &storedResponse{seq: w.seq, hash: w.hash, result: r})
	}
}

// walkQueue visits a name's queue from its head until visit returns false. A nested walk needs its
// own probe, since the tree still uses the outer one.
func (s *State) walkQueue(p *queueProbe, name string, visit func(*queueEntry) bool) {
	ordered.AscendFrom(s.queues, p.firstOf(name), func(e *queueEntry) bool {
		return e.spec.Name == name && visit(e)
	})
}

// queuedAgain responds to a retry of an acquire that is still waiting.
func (s *State) queuedAgain(w *waiter) api.Result {
	r := api.Queued(s.positionOf(w))
	r.At = s.now
	r.Index = s.applied
	return r
}

// positionOf returns w's 1-based position in the longest of its queues. Clients can ask constantly,
// so it returns an upper bound when counting would take too long. A conversion is always first:
// only conversions of the same grant can precede it, and they end with it.
func (s *State) positionOf(w *waiter) (longest uint32) {
	if w.isConversion() { // not plain
		return 1
	}
	visits := 0
	for i := range w.specs {
		position, found := uint32(0), false
		s.walkQueue(&s.probe.outer, w.specs[i].Name, func(e *queueEntry) bool {
			position, found = position+1, e.waiter == w
			visits++
			return !found && visits < positionVisitsMax
		})
		if !found {
			position = s.lock(w.specs[i].Name).waiting
		}
		longest = max(longest, position)
	}
	s.steps += visits
	return longest
}

func (s *State) waitersOf(id api.SessionID) []*waiter {
	return while(s.parked, &waiter{request: request{sender: id}}, func(w *waiter) bool { return w.sender == id })
}

// A lock's line is the part of its queue that blocks later requests. It omits the waiters that
// re-enter the lock (grant_reentry.go), and those whose clients are absent (queue_absence.go).

// overtakes reports whether a request would overtake a waiter in the lock's queue.
func (s *State) overtakes(l *lock, r *request) bool {
	first := s.firstInLine(l)
	//fault:queue-jumping false
	return first != nil && first.beforeIn(l.name, r)
}

// firstInLine returns the first waiter that blocks later requests for the lock, or nil: the first
// in State.lines that does not yield.
func (s *State) firstInLine(l *lock) (first *waiter) {
	if l.waiting == 0 {
		return nil
	}
	yielding := 0
	ordered.AscendFrom(s.lines, s.probe.inner.firstOf(l.name), func(e *queueEntry) bool {
		if e.spec.Name != l.name {
			return false
		}
		if yielding < yieldingMax && s.yields(l, e) { // not plain
			yielding, s.steps = yielding+1, s.steps+1
			return true
		}
		first = e.waiter
		return false
	})
	return first
}

// joinLine puts an entry in line, unless it already is.
func (s *State) joinLine(e *queueEntry) {
	if _, was := s.lines.ReplaceOrInsert(e); !was {
		s.demands.add(e.spec.Name, demand{awaited: int64(e.spec.Permits)}) // hook
	}
}

// leaveLine takes an entry out of line, if it is in line.
func (s *State) leaveLine(e *queueEntry) {
	if _, was := s.lines.Delete(e); was {
		s.demands.add(e.spec.Name, demand{awaited: -int64(e.spec.Permits)}) // hook
	}
}

// A wakeup identifies waiters that might now be grantable: a changed name's queue or, if entered is
// set, the waits of an owner that now holds the name and can re-enter it.
type wakeup struct {
	name    string
	entered bool
	holder  // if entered
}

// handOver grants the waiters that the wakeups identify, and deletes idle locks. It runs after
// every command and expiry, so that no grantable waiter remains in between (I2), unless the budget
// is spent: see stepLimits. The order of wakeups affects only the order of tokens, since two
// waiters that are grantable at the same time do not conflict, unless both pass another.
func (s *State) handOver() {
	for i := 0; i < len(s.wakeups); i++ {
		//fault:wind-down-hands-over s.winding.begun -> false
		if s.isSpent() || s.winding.begun {
			s.postpone(s.wakeups[i:])
			break
		}
		s.steps++
		if m := &s.wakeups[i]; m.entered {
			s.grantReentries(*m)
		} else {
			s.grantQueue(m.name)
		}
	}
	clear(s.wakeups)
	s.wakeups = s.wakeups[:0]
}

// grantQueue grants waiters from the head of a queue.
func (s *State) grantQueue(name string) {
	for l := s.lock(name); l != nil; l = s.lock(name) {
		w := s.next(l)
		if w == nil {
			if l.isIdle() {
				s.deleteLock(l)
			} else {
				s.hideQueue(l) // hook
			}
			break
		}
		s.grantWaiter(w, name)
		if s.isSpent() {
			s.wakeQueue(name)
			return
		}
	}
	s.reviewRecalls(name) // hook
}

// next returns the waiter to grant next, or nil. Waiters that re-enter the lock are found by
// updateReentries instead.
func (s *State) next(l *lock) *waiter {
	if w := s.nextGuest(l); w != nil { // not plain
		return w
	}
	first := s.firstInLine(l)
	if first == nil || s.grantable(first) {
		return first
	}
	if len(first.specs) > 1 { // not plain
		return s.nextPasser(l, first)
	}
	return nil
}

// grantable reports whether a waiter can be granted now.
func (s *State) grantable(w *waiter) bool {
	s.steps += len(w.specs)
	//fault:set-aside-is-granted w.isAside() -> false
	if s.isEnding(w) || s.disconnectionOf(w.sender) != nil || w.isAside() { // veto
		return false
	}
	mayLack := len(w.specs) - w.needed(len(w.specs))
	for i := range w.specs {
		if admitted, _ := s.checkSpec(&w.request, &w.specs[i]); !admitted {
			mayLack--
			if mayLack < 0 {
				return false
			}
		}
	}
	return true
}

// grantWaiter grants w, and wakes its queues except checked, which the caller handles.
func (s *State) grantWaiter(w *waiter, checked string) {
	if why := s.jobTable.MayRun(w.run); why != 0 { // veto
		s.refuseWaiter(w, why)
		return
	}
	specs, which := s.choose(&w.request, w.specs)
	s.keepPlaceholders(w, specs) // hook
	s.leaveQueues(w, api.StatusOK)
	if len(specs) < len(w.specs) {
		s.noteUnheld(w)
	}
	for i := range w.specs {
		if other := w.specs[i].Name; other != checked {
			s.wakeQueue(other)
		}
	}
	s.timings.Waits = append(s.timings.Waits, s.now.Sub(w.since))
	given := s.grantAll(specs, &w.request, 0)
	given.Include(which)
	s.endWait(w, given)
	s.completeDuplicates(s.session(w.session), w.key) // hook
}

// wakeQueue makes handOver check the queue of a name.
func (s *State) wakeQueue(name string) { s.wakeups = append(s.wakeups, wakeup{name: name}) }

// wakeQueues makes handOver check the queues that w has left.
func (s *State) wakeQueues(w *waiter) {
	for i := range w.specs {
		s.wakeQueue(w.specs[i].Name)
	}
}
