package fsm

import "github.com/lockd-io/lockd/fsm/api"

// sweep expires what is due, ordered by deadline, kind and ID. Keyspace leases are the last kind.
// It stops after SweepMax expiries or when the budget is spent; the next entry continues.
func (s *State) sweep() {
	s.allow(s.budget.expiry)
	for n := 0; n < SweepMax && s.correctTimers(); n++ {
		before := len(s.out)
		if len(s.timers) > 0 && s.timers[0].at <= s.now && s.timers[0].at <= api.Instant(s.space.NextEnd()) {
			s.expire(s.timers[0].timer)
		} else if !s.space.Expire(int64(s.now), (*etcdLocks)(s)) {
			return
		}
		s.steps += s.space.Steps()
		s.handOver()
		s.countOutcomes(before)
	}
}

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
	if s.audit.next != 0 {
		next = min(next, s.audit.periodEnd)
	}
	if s.ended.Len()+s.backlog.Len() > 0 {
		return s.now, true
	}
	_, leases := s.space.Sizes()
	return next, next < api.InstantMax || len(s.timers)+leases > 0
}

func (s *State) expire(t *timer) {
	switch t.kind {
	case timerWait:
		w := s.waiter(t.session, t.seq)
		why := api.StatusTimeout
		if s.isUnconfirmed(w) {
			why = api.StatusUnconfirmed
		} else if w.awaitsRecall {
			why = api.StatusBusy
		}
		s.refuseWaiter(w, why)
		s.refuseKey(idempotencyKey{w.session, w.key}, why)
	case timerGrant:
		s.loseGrant(s.grant(t.session, api.GrantID(t.number)), api.StatusMaxHold)
	case timerRecall:
		s.loseGrant(s.grant(t.session, api.GrantID(t.number)), api.StatusRecallTimeout)
	case timerAbsence:
		s.becomeAbsent(t.session)
	case timerSession:
		s.endSession(s.session(t.session), api.StatusSessionGone)
	}
}
