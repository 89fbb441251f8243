package fsm

import "github.com/lockd-io/lockd/fsm/api"

// The path of a plain mutex calls these hooks so that other features can keep their records. See
// "Checking a plain mutex" in mutex.go. A hook can wake a queue, end a wait and raise the token
// counter. It must not begin or end a hold, or change a hold's mode or token.
//
// The order within a hook is replicated behavior: it determines the order of events and revisions.

// afterJoiningQueues follows a new waiter's arrival in its queues.
func (s *State) afterJoiningQueues(w *waiter) {
	for i := range w.specs {
		l := s.lock(w.specs[i].Name)
		if l.shown && !w.isConversion() { // a conversion's hold already has a key
			s.showWaiter(l, w)
			if s.mayHide(l) {
				s.wakeQueue(l.name)
			}
		}
		s.wakeListeners(l.name)
	}
}

// beforeLeavingQueues precedes the end of a wait, with or without a grant.
func (s *State) beforeLeavingQueues(w *waiter) {
	if s.placeholders.Len() > 0 {
		for i := range w.specs {
			s.removePlaceholder(w.specs[i].Name, w.holder, w.turn)
		}
	}
}

// indexWaiter adds a waiter to the indexes of the features that it uses.
func (s *State) indexWaiter(w *waiter) {
	if w.onBehalf() {
		s.onBehalf.ReplaceOrInsert(w)
	}
	s.nest(w)
	if w.detect {
		s.audited.ReplaceOrInsert(w)
	}
	s.indexGuest(w)
	if w.run.IsScheduled() {
		s.waitingTicks.ReplaceOrInsert(w.asTick())
	}
}

// unindexWaiter undoes indexWaiter.
func (s *State) unindexWaiter(w *waiter) {
	if w.onBehalf() {
		s.onBehalf.Delete(w)
	}
	for _, ref := range w.within {
		s.nested.Delete(nestedWait{ref, w})
	}
	if w.detect {
		s.audited.Delete(w)
	}
	s.unindexGuest(w)
	if w.run.IsScheduled() {
		s.waitingTicks.Delete(w.asTick())
	}
}

// afterGrant follows a new grant, and can add to its result. name is the grant's first name.
func (s *State) afterGrant(r *request, name string, result *api.Result) {
	if r.key != (api.Nonce{}) {
		s.keys[idempotencyKey{r.session, r.key}] = result.Grant
	}
	if r.run != nil {
		s.startRun(r, name, result)
	}
	if r.notify {
		s.listen(api.GrantRef{Session: r.session, Grant: result.Grant})
	}
	if r.manual != nil {
		s.completeManualWaits(name, r.key)
	}
	if r.ticket != nil {
		s.putTicket(*r.ticket, api.GrantRef{Session: r.session, Grant: result.Grant})
	}
}

// beforeGrantEnds precedes the removal of the rows of g's grant.
func (s *State) beforeGrantEnds(g *grant, rows []*grant, why api.Status) {
	s.endKey(g)
	if g.kind == holderValue {
		s.leaveTrace(g.name)
	}
	if g.ticket != "" {
		s.tickets.Delete(s.ticket(g.ticket))
	}
	s.jobTable.Lose(g.id, why)
	if s.listeners.Len() > 0 {
		s.removeListener(rows)
	}
}

// afterGrantEnds follows the removal of a grant's rows. name is one of its names.
func (s *State) afterGrantEnds(ref api.GrantRef, name string) {
	if s.nested.Len() > 0 {
		s.endConversions(name, ref, api.Nonce{})
	}
}
