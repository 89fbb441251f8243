package fsm

import (
	"slices"
	"strings"
)

// Guarded names are also locked by clients of another lock service, which does not know this
// machine: there, a key with the lock's name is set while somebody holds the lock. A mirror,
// which is no part of this package, writes the keys of this machine's holders.
//
// So a guarded name is never granted because it is free here. The first waiter gets it when
// OpConfirm says that its key was written, for as long as the key surely lives; later
// OpConfirms move that end. The machine's word is not enough for a client: machine time may
// stand still while the key expires. So the result has the machine time before the write
// (Since), from which the client counts by its own clock.
//
// Turn, the number of the waiter, identifies the hold also in the key. It is never used again,
// so a mirror that was thought dead can do no harm with what it still writes.

// A guard is what a grant of a guarded name has in addition. It is immutable. The grants of a hold
// have the same one, except for own.
type guard struct {
	turn  WaiterID // for which the key was written
	since Instant  // the key was written after this
	until Instant  // and lives at least until then
	own   Instant  // when the grant's own MaxHold ends; 0 is never
}

// join returns the guard of a grant with this deadline of its own, and when that grant ends.
func (k guard) join(own Instant) (*guard, Instant) {
	if k.own = own; own == 0 {
		return &k, k.until
	}
	return &k, min(own, k.until)
}

// turn is that of a guarded grant; else 0.
func (g *grant) turn() WaiterID {
	if g.guard == nil {
		return 0
	}
	return g.guard.turn
}

// basis is what the end of a guarded grant was counted from; else 0.
func (g *grant) basis() Instant {
	if g.guard == nil {
		return 0
	}
	return g.guard.since
}

// guardIsValid checks what I10 says about one grant.
func (g *grant) guardIsValid(s *State) bool {
	k := g.guard
	if k == nil {
		return true
	}
	_, ends := k.join(k.own)
	return k.turn > 0 && k.turn <= s.lastWaiter && k.since <= s.now && g.until > 0 && g.until == ends && g.mode == Exclusive && s.guards(g.name)
}

// sameKey tells whether two grants of one hold have the same key, or none.
func sameKey(a, b *grant) bool {
	if a.guard == nil || b.guard == nil {
		return a.guard == b.guard
	}
	return a.guard.turn == b.guard.turn && a.guard.since == b.guard.since && a.guard.until == b.guard.until
}

// guards tells whether a name is guarded.
func (s *State) guards(name string) bool {
	return slices.ContainsFunc(s.guarded, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// refused is the number of the first guarded name of a request, from 1, if the request cannot have
// one; else 0. There is one key for each name, and one request for each key.
func (s *State) refused(wants []LockSpec, self bool) uint32 {
	if len(s.guarded) == 0 {
		return 0
	}
	plain := self && len(wants) == 1 && wants[0].Mode == Exclusive
	return uint32(slices.IndexFunc(wants, func(w LockSpec) bool { return !plain && s.guards(w.Name) }) + 1)
}

// needsKey tells whether a request can only be granted by OpConfirm. The owner of a guarded name
// can re-enter it at once.
func (s *State) needsKey(r *request, w *LockSpec) bool {
	if !s.guards(w.Name) {
		return false
	}
	l := s.lock(w.Name)
	return l == nil || s.ownHold(l, &r.holder) == nil
}

// joinGuard returns the guard of a new grant, whose end it corrects: that of its key, which is nil if the hold
// is re-entered; nil if the name is not guarded.
func (s *State) joinGuard(wants []LockSpec, of *request, key *guard, r *Result) *guard {
	if key == nil && len(s.guarded) > 0 && len(wants) == 1 {
		if l := s.lock(wants[0].Name); l != nil {
			if g := s.ownHold(l, &of.holder); g != nil {
				key = g.guard
			}
		}
	}
	if key == nil {
		return nil
	}
	r.Since = key.since
	key, r.Until = key.join(r.Until)
	return key
}

// confirm grants a name to the waiter whose key was written, or moves the end of the hold with that
// turn. Its status is StatusOK if Turn holds the name; StatusBusy if it still waits, for others;
// StatusNotHeld if it does neither, so that its key can be deleted; StatusTimeout if the news is too
// old, and nothing was done.
func (s *State) confirm(c *Command) Result {
	name, until := c.Specs[0].Name, c.Since.Add(c.MaxHold)
	holds, w := s.turnOf(name, c.Turn)
	switch {
	case c.Since > s.now:
		return Result{Status: StatusInvalid}
	case len(holds) == 0 && (w == nil || s.isEnding(w)):
		return Result{Status: StatusNotHeld}
	case c.MaxHold > 0 && until <= s.now,
		// The client counts from a command that was applied before Since, which can be this acquire.
		w != nil && c.Since <= w.since,
		len(holds) > 0 && c.Since < holds[0].guard.since:
		return Result{Status: StatusTimeout}
	case c.MaxHold == 0:
		return s.denyTurn(holds, w)
	case w != nil:
		if !s.isNext(w) {
			return Result{Status: StatusBusy}
		}
		s.grantWaiter(w, name, &guard{turn: w.turn, since: c.Since, until: until})
		return Result{Status: StatusOK}
	}
	for _, g := range holds {
		if until > g.guard.until { // a client may rely on the later end
			later := *g.guard
			later.since, later.until = c.Since, until
			s.moveEnd(g, later.own, &later)
		}
	}
	return Result{Status: StatusOK}
}

// denyTurn tells a turn that another client has its key.
func (s *State) denyTurn(holds []*grant, w *waiter) Result {
	switch {
	case w == nil:
		for _, g := range holds {
			s.loseGrant(g, StatusForced)
		}
	case w.try:
		s.refuseWaiter(w, StatusBusy)
	case !w.denied:
		s.dequeue(w)
		told := *w // a View may have w
		told.denied = true
		s.enqueue(&told)
	}
	return Result{Status: StatusOK}
}

// isNext tells whether a waiter for a guarded name only lacks its key.
func (s *State) isNext(w *waiter) bool {
	l := s.lock(w.wants[0].Name)
	return l.fits(Exclusive, 0, 0) && !s.overtakes(l, &w.request)
}

// isUnconfirmed tells whether nobody may hold the name that w waits for: it is free here, and the
// mirror has never said that another client has the key. Then a client must not hear that somebody
// else has the lock, since it may leave its work to the holder.
func (s *State) isUnconfirmed(w *waiter) bool {
	return !w.denied && s.guards(w.wants[0].Name) && s.isNext(w)
}

// turnOf finds the grants of the hold that has the turn, or its waiter.
func (s *State) turnOf(name string, turn WaiterID) (holds []*grant, w *waiter) {
	l := s.lock(name)
	if l == nil || !s.guards(name) {
		return nil, nil
	}
	l.holders.each(nil, func(g *grant) bool {
		if g.turn() == turn {
			holds = append(holds, g)
		}
		return true
	})
	if e, found := s.queues.Get(&queueEntry{waiter: &waiter{request: request{turn: turn}}, want: &LockSpec{Name: name}}); found {
		w = e.waiter
	}
	return holds, w
}

// refuseWaiter ends a wait without a grant.
func (s *State) refuseWaiter(w *waiter, why Status) {
	s.withdraw(w, why)
	s.wakeQueues(w)
	s.endWait(w, Result{Status: why})
}

// setGuarded replaces the prefixes. Holders of names that were not guarded keep them, as if they were
// not guarded. Waits that cannot have a guarded name end; others go on. A client of etcd that waits could not be told so: it
// takes itself for the holder as soon as the keys before its own are gone. Then the status is StatusBusy, and nothing is changed.
func (s *State) setGuarded(c *Command) Result {
	for i := range c.Specs {
		if s.placeWaits(c.Specs[i].Name) {
			return Result{Status: StatusBusy}
		}
	}
	s.guarded = nil
	for i := range c.Specs {
		s.guarded = append(s.guarded, strings.Clone(c.Specs[i].Name))
	}
	s.steps += s.grants.Len() + s.parked.Len()
	var free []*grant
	for g := range s.grants.Ascend {
		if g.guard != nil && !s.guards(g.name) {
			free = append(free, g)
		}
	}
	for _, g := range free {
		s.moveEnd(g, g.guard.own, nil)
	}
	var refused []*waiter
	for w := range s.parked.Ascend {
		if s.refused(w.wants, w.mayHaveKey()) > 0 {
			refused = append(refused, w)
		} else {
			s.wakeQueues(w) // its name may be guarded no longer
		}
	}
	for _, w := range refused {
		s.refuseWaiter(w, StatusGuarded)
	}
	return Result{Status: StatusOK}
}

// placeWaits tells whether a client of etcd waits for a name with a prefix.
func (s *State) placeWaits(prefix string) bool {
	return slices.ContainsFunc(s.waitersOf(ReservedSession), func(w *waiter) bool { return strings.HasPrefix(w.wants[0].Name, prefix) })
}
