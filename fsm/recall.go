package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A session's grant can accept recalls: it is then a listener. As soon as a request waits for one
// of its names, the session gets one event (OutcomeRecall). The holder may ignore that.
//
// Being wanted is a property of the state, which every wakeup checks, and not a signal that a new
// waiter sends. Suppose s1 and s2 wait, and s1 is granted: no request arrives afterwards, but s1
// must be recalled all the same. A recall is never withdrawn, even if the waiter gives up.

// listen makes a grant accept recalls.
func (s *State) listen(ref api.GrantRef) {
	rows := s.namesOf(ref.Session, ref.Grant)
	s.addListener(&listener{GrantRef: ref}, rows)
	for _, g := range rows {
		s.wakeQueue(g.name)
	}
}

// keepGrant executes OpKeep.
func (s *State) keepGrant(ss *session, c *api.Command) api.Result {
	g := s.grant(ss.id, c.Grant)
	if g == nil {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	switch n := s.listenerOf(g); {
	case n == nil:
		s.listen(g.ref())
	case n.recalled:
		result.MarkRecalled()
	}
	return result
}

// ask executes OpRecall.
func (s *State) ask(c *api.Command) api.Result {
	name := c.Specs[0].Name
	if l := s.lock(name); l == nil || l.holds == 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.Result{Status: api.StatusOK}
	if !s.recallWhile(name, func() bool { return true }, 0) {
		result.MarkUnfinished()
	}
	return result
}

// reviewRecalls follows a wakeup that has granted all it can in a name's queue. It recalls the
// listeners that the remaining waiters wait for.
func (s *State) reviewRecalls(name string) {
	if s.unrecalled.Len() == 0 {
		return
	}
	if first, found := firstFrom(s.unrecalled, heldName{name: name}); !found || first.name != name {
		return
	}
	l := s.lock(name)
	wanted, converts := s.isWanted(l)
	done := s.recallWhile(name, func() bool {
		if wanted && l.kind == api.KindSemaphore { // each recall lowers the need
			wanted, _ = s.isWanted(l)
		}
		return wanted
	}, converts)
	if !done {
		s.wakeQueue(name)
	}
}

// isWanted reports whether a request waits for a lock. If the only one is a conversion, converts is
// its grant, which it does not wait for. A semaphore's waiters count only while they lack permits:
// see recall_permits.go.
func (s *State) isWanted(l *lock) (wanted bool, converts api.GrantID) {
	if l.kind == api.KindSemaphore && l.mode == 0 {
		return s.lacksPermits(l), 0
	}
	if l.waiting == 1 {
		s.walkQueue(&s.probe.outer, l.name, func(e *queueEntry) bool {
			converts = e.waiter.converts
			return false
		})
	}
	return l.waiting > 0, converts
}

// recallWhile recalls a name's listeners for as long as they are wanted, except for one
// grant. It recalls at least one, and reports false if the budget was spent before the last.
func (s *State) recallWhile(name string, wanted func() bool, except api.GrantID) (done bool) {
	recalled := false
	for at := (heldName{name: name}); ; at.Grant++ {
		var found bool
		at, found = firstFrom(s.unrecalled, at)
		switch {
		case !found || at.name != name || !wanted():
			return true
		case at.Grant == except:
		case recalled && s.isSpent():
			return false
		default:
			s.recall(at.GrantRef)
			recalled = true
		}
	}
}

// recall notifies a listener's session.
func (s *State) recall(ref api.GrantRef) {
	rows := s.namesOf(ref.Session, ref.Grant)
	g := rows[0]
	s.removeListener(rows)
	s.addListener(&listener{GrantRef: ref, recalled: true}, rows)
	if ss := s.session(g.session); ss != nil {
		//fault:recall-not-sent skip
		s.addEvent(ss, api.OutcomeRecall, g.seq, api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token})
	}
}

// wakeListeners makes handOver check whether a name's holders are wanted now.
func (s *State) wakeListeners(name string) {
	if s.unrecalled.Len() > 0 {
		s.wakeQueue(name)
	}
}
