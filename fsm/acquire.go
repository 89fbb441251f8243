package fsm

// A request is what an acquire asks for, besides its names, whether it is new or waiting.
type request struct {
	holder             // which will have the grant
	identity *identity // to which the grant will belong
	turn     WaiterID  // its position among all waiters; turnLast if it is new
	sender   SessionID // the session that has sent the acquire, and gets the event at the end of a wait
	seq      Seq       // of the acquire, in the sender's session
	key      Nonce     // idempotency key of an acquire on behalf of another
	maxHold  Duration
	minHold  Duration
	proof    uint64     // Command.Proof
	need     uint32     // how many of its names are enough; 0 is all
	within   []GrantRef // which are kept until the acquire has ended
	// converts is the grant whose place it takes, the first of within; else 0.
	converts GrantID
}

const turnLast = WaiterID(1<<64 - 1)

// before tells whether a request comes before another in the queue of a name.
func (r *request) before(o *request) bool {
	if first := r.converts != 0; first != (o.converts != 0) {
		return first
	}
	return r.turn < o.turn
}

// acquire grants at once, parks, or refuses.
//
// Requests do not overtake each other. Example: s1 holds a lock shared; s2 wants it
// exclusively and waits; s3 wants it shared. If s3 got it because it is compatible with s1,
// readers could starve s2. Another one: s1 holds, s2 waits, and s1 releases in the same
// entry in which s3 acquires. If s3 got the lock because it is free when its command runs,
// a stream of such commands could starve s2, too. So a freed lock is handed over before the
// next command runs (I2).
//
// A request for several names is in all their queues at once, with one number, and is
// granted when all names are available; until then it holds nothing. So requests cannot
// deadlock: the queues have one global order, and the first request of all is first in each
// of its queues.
//
// A request that does not need all its names is in all their queues, too. It is granted when enough are available, the first ones in its own order. Until then
// nobody overtakes it, as always: so it keeps back names that are free, but fewer than it needs.
func (s *State) acquire(ss *session, c *Command, hash uint64) Result {
	to, refusal := s.holderOf(ss, c)
	if refusal.Status != 0 {
		return refusal
	}
	if c.Behalf != BehalfSelf {
		if again, found := s.grantedBefore(to, c.Nonce, c.Proof, c.Specs, c.Need); found {
			return again
		}
		if s.remembered(keyOf{to.id, c.Nonce}) != nil {
			return Result{Status: StatusNotHeld}
		}
	}
	by := s.requester(to, c)
	if refusal := s.checkAcquireLimits(to, by, c); refusal.Status != 0 {
		return refusal
	}
	if place := s.refused(c.Specs, c.Behalf == BehalfSelf && c.MinHold == 0 && c.Converts == 0); place > 0 {
		return Result{Status: StatusGuarded, Position: place}
	}
	r := request{
		holder: holder{session: to.id, owner: c.Owner}, identity: by, turn: turnLast,
		sender: ss.id, seq: c.Seq, key: c.Nonce, maxHold: c.MaxHold, minHold: c.MinHold, proof: c.Proof, need: c.Need, within: s.proven(c.Within),
	}
	if c.Converts != 0 {
		if refusal := s.convertible(&r, c); refusal.Status != 0 {
			return refusal
		}
	}
	s.steps += 2*len(c.Specs) + len(c.Within)
	blocked, free := 0, uint32(0)
	for i := range c.Specs {
		admitted, refusal := s.checkWant(&r, &c.Specs[i])
		switch {
		case refusal.Status != 0:
			refusal.Position = uint32(i + 1)
			return refusal
		case admitted:
			free++
		case blocked == 0:
			blocked = i + 1
		}
	}
	if c.Need > 0 && free >= c.Need {
		blocked = 0
	}
	switch {
	case blocked == 0 && !s.needsKey(&r, &c.Specs[0]):
		wants, which := s.choose(&r, c.Specs)
		given := s.grantAll(wants, &r, nil, 0)
		given.Value = which
		s.answerCopies(to, c.Nonce)
		return given
	case blocked > 0 && c.Wait == 0:
		s.refuseKey(keyOf{to.id, c.Nonce}, StatusBusy)
		return Result{Status: StatusBusy, Position: uint32(blocked)}
	}
	if refusal := s.checkWaitLimits(ss, &r, c); refusal.Status != 0 {
		return refusal
	}
	if place := s.longestQueue(c.Specs) + 1; c.MaxWaiters > 0 && place > c.MaxWaiters && !s.isCopy(keyOf{to.id, c.Nonce}) {
		s.refuseKey(keyOf{to.id, c.Nonce}, StatusBusy)
		return Result{Status: StatusBusy, Position: uint32(max(blocked, 1)), Value: uint64(place)}
	}
	if circle, closes := s.deadlock(&r, c, blocked > 0); closes {
		s.refuseKey(keyOf{to.id, c.Nonce}, StatusDeadlock)
		return Result{Status: StatusDeadlock, Position: uint32(blocked), Body: EncodeLinks(circle)}
	}
	return s.park(r, c.Specs, c.Wait, hash)
}

// checkWant tells whether a request can be granted one of its names now. refusal is why it never can.
func (s *State) checkWant(r *request, w *LockSpec) (admitted bool, refusal Result) {
	l := s.lock(w.Name)
	if l == nil {
		return true, Result{}
	}
	if refusal := l.conflict(w, s.level); refusal.Status != 0 {
		return false, refusal
	}
	if g := s.ownHold(l, &r.holder); g != nil {
		if r.converts != 0 {
			return s.converts(l, g, w.Mode), Result{}
		}
		if g.mode != w.Mode {
			return false, Result{Status: StatusModeConflict}
		}
		if n := g.depth(); n >= ReentryMax {
			return false, Result{Status: StatusLimit, Limit: LimitReentry, Value: uint64(n + 1)}
		}
		return true, Result{}
	}
	return l.fits(w.Mode, w.Permits, w.Limit) && !s.overtakes(l, r), Result{}
}

// grantable tells whether a waiter can be granted all its names now. Of a guarded name, only OpConfirm
// tells that, unless its owner enters again.
func (s *State) grantable(w *waiter) bool {
	if s.steps += len(w.wants); s.isEnding(w) {
		return false
	}
	mayLack := len(w.wants) - w.needed(len(w.wants))
	for i := range w.wants {
		want := &w.wants[i]
		if admitted, _ := s.checkWant(&w.request, want); !admitted || s.needsKey(&w.request, want) {
			if mayLack--; mayLack < 0 {
				return false
			}
		}
	}
	return true
}

// needed is how many of so many names are enough.
func (r *request) needed(of int) int {
	if r.need > 0 {
		return int(r.need)
	}
	return of
}

// choose returns the names that a request gets which can be granted, and has a bit for each of them if it does not need all.
func (s *State) choose(r *request, wants []LockSpec) (chosen []LockSpec, which uint64) {
	if r.need == 0 {
		return wants, 0
	}
	for i := range wants {
		if admitted, _ := s.checkWant(r, &wants[i]); admitted && len(chosen) < int(r.need) {
			chosen, which = append(chosen, wants[i]), which|1<<i
		}
	}
	return chosen, which
}

// reenters tells whether the owner already holds the lock in the requested mode. Re-entry
// does not queue: an owner behind a waiter for a name that it holds itself would be a
// deadlock. So a waiter that only waits for its other names does not block this queue,
// until its owner releases the name: then its position counts again. State.lines has the others. (Semaphores have no
// re-entry: each acquire takes more permits. A hold with ReentryMax grants cannot be
// re-entered until one is released.)
func (s *State) reenters(l *lock, h *holder, mode Mode) bool {
	g := s.ownHold(l, h)
	return g != nil && g.mode == mode && g.depth() < ReentryMax
}

// overtakes reports whether a request would overtake a waiter in the lock's queue.
func (s *State) overtakes(l *lock, r *request) bool {
	first := s.firstInLine(l)
	//fault:queue-jumping false
	return first != nil && first.before(r)
}

// next is the waiter in the lock's queue that can be granted without overtaking another;
// nil if there is none. Waiters that re-enter the lock do not wait for it: updateReentries finds them.
func (s *State) next(l *lock) *waiter {
	if first := s.firstInLine(l); first != nil && s.grantable(first) {
		return first
	}
	return nil
}

// firstInLine is the first waiter in the lock's queue that does not re-enter the lock; nil if there is none.
func (s *State) firstInLine(l *lock) (first *waiter) {
	if l.waiting == 0 {
		return nil
	}
	p := &s.probe.inner
	p.want.Name, p.waiter.turn, p.waiter.converts = l.name, 0, 1
	p.entry = queueEntry{waiter: &p.waiter, want: &p.want}
	s.lines.AscendGreaterOrEqual(&p.entry, func(e *queueEntry) bool {
		if e.want.Name == l.name {
			first = e.waiter
		}
		return false
	})
	return first
}

// updateReentries notes which waiters of a holder re-enter the lock, after its hold has changed. It reports whether any does.
func (s *State) updateReentries(l *lock, h holder) (any bool) {
	if l.waiting == 0 || l.kind == KindSemaphore {
		return false
	}
	s.ownersQueue(h, l.name, 0, func(e *queueEntry) bool {
		if s.steps++; s.reenters(l, &h, e.want.Mode) {
			any = true
			s.lines.Delete(e)
		} else {
			s.lines.ReplaceOrInsert(e)
		}
		return true
	})
	return any
}
