package fsm

import "github.com/lockd-io/lockd/fsm/api"

// # Safety
//
// Invariant: an abandoned acquire neither waits nor keeps a grant, except a manual hold that
// another attempt has found (manual_withdraw.go).
//
// Assumptions:
//
//   - An acquire that the abandon has overtaken, through another node, never executes. Enforced by
//     [State.abandon], which marks its seq.
//   - Its grant is found even if the response and the event have been acknowledged. Enforced by
//     [State.acquired].

// abandon withdraws the acquire whose seq is target, whatever its state. It always succeeds.
func (s *State) abandon(ss *session, target api.Seq) api.Result {
	abandoned := api.Result{Status: api.StatusAbandoned, At: s.now, Index: s.applied}
	if w := s.waiter(ss.id, target); w != nil {
		//fault:abandoned-waiter-stays skip
		s.withdraw(w, api.StatusAbandoned)
		s.wakeQueues(w)
	} else if g := s.acquired(ss, target); g != nil && g.kind == holderValue {
		s.withdrawManualHold(g)
	} else if g != nil {
		s.undo(g)
	}
	if e := s.endOfWait(ss, target); e != nil {
		changed := *e // e might be in a View
		changed.result = abandoned
		ss.events[e.id-ss.events[0].id] = &changed
	}
	//fault:acquire-after-abandon false
	if !ss.isSettled(target) {
		s.keep(ss, &storedResponse{seq: target, hash: hashAbandoned, result: abandoned})
	}
	return api.Result{Status: api.StatusOK}
}

// reclaim executes OpReclaim. The status is StatusNotHeld, and nothing changes, unless the session
// has yet to acknowledge that acquire's grant.
func (s *State) reclaim(c *api.Command) api.Result {
	ss := s.session(c.For)
	if ss == nil {
		return api.Result{Status: api.StatusNotHeld}
	}
	e := s.endOfWait(ss, c.Target)
	if e == nil || e.result.Status != api.StatusOK {
		return api.Result{Status: api.StatusNotHeld}
	}
	ss = s.own(ss)
	r := s.abandon(ss, c.Target)
	// The session was not renewed, so session.isBehind still needs its events in the order of time.
	// abandon has made a copy.
	s.endOfWait(ss, c.Target).result.At = e.result.At
	return r
}

// acquired finds the grant of the acquire with this seq: from its response, from its event or, if
// both are acknowledged (a renewal can overtake the abandon), among all the session's grants. A
// grant on behalf of another is found only through the response or the event. A client that has
// acknowledged both knows the grant ID and can release it.
func (s *State) acquired(ss *session, seq api.Seq) *grant {
	if a, found := s.known(ss, seq); found || !ss.isSettled(seq) {
		return s.grantOf(ss, seq, &a.result)
	}
	return s.grantOfSeq(ss, seq)
}

// grantOf returns the grant named in a response. It belongs to the session, or to the session on
// whose behalf the acquire was sent.
func (s *State) grantOf(ss *session, seq api.Seq, r *api.Result) *grant {
	if r.Grant == 0 || r.Count == 0 {
		return nil // an extension's response also names a grant, but has no count
	}
	if g := s.grant(ss.id, r.Grant); g != nil {
		if g.seq != seq {
			return nil // not the response to its acquire
		}
		return g
	}
	return s.grant(r.Session, r.Grant) // 0 is ReservedSession
}
