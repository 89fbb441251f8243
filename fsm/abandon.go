package fsm

// abandon withdraws the acquire with the seq target, whatever its state. If the acquire has
// not arrived, its seq is burnt: the abandon may have overtaken it through another node,
// and the acquire would hold or wait for ever without a client. The status is StatusOK or, if nobody
// may have held the guarded name that it waited for, StatusUnconfirmed.
func (s *State) abandon(ss *session, target Seq) Result {
	r := Result{Status: StatusOK}
	burnt := Result{Status: StatusAbandoned, At: s.now, Index: s.applied}
	if w := s.waiter(ss.id, target); w != nil {
		if s.isUnconfirmed(w) {
			r.Status = StatusUnconfirmed
		}
		//fault:abandoned-waiter-stays skip
		s.withdraw(w, StatusAbandoned)
		s.wakeQueues(w)
	} else if g := s.acquired(ss, target); g != nil {
		s.undo(g)
	}
	if e := s.endOfWait(ss, target); e != nil {
		if e.result.Status == StatusUnconfirmed { // its time was up just before
			r.Status = StatusUnconfirmed
		}
		changed := *e // a View may have e
		changed.result = burnt
		ss.events[e.id-ss.events[0].id] = &changed
	}
	//fault:acquire-after-abandon false
	if !ss.isSettled(target) {
		s.keep(ss, answer{seq: target, hash: hashBurnt, result: burnt})
	}
	return r
}

// acquired finds the grant of the acquire with this seq: by its answer, by its event, or,
// if both are acknowledged (a renewal may overtake the abandon), among all grants of the
// session. Grants on behalf of others are only found by
// the answer or the event; a client that has acknowledged both knows the grant's number,
// and can release it.
func (s *State) acquired(ss *session, seq Seq) *grant {
	if a, found := s.known(ss, seq); found || !ss.isSettled(seq) {
		return s.grantOf(ss, seq, &a.result)
	}
	return s.grantOfSeq(ss, seq)
}

// grantOf is the grant in an answer. It belongs to the session, or to the one on whose behalf
// the acquire was.
func (s *State) grantOf(ss *session, seq Seq, r *Result) *grant {
	if r.Grant == 0 || r.Count == 0 {
		return nil // the answer to an extension has a grant, too, but no count
	}
	if g := s.grant(ss.id, r.Grant); g != nil {
		if g.seq != seq {
			return nil // not the answer to its acquire
		}
		return g
	}
	return s.grant(r.Session, r.Grant) // 0 is ReservedSession
}
