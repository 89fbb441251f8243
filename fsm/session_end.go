package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// An endedSession is a session that has ended but still has waits or grants to clean up. It is
// immutable.
type endedSession struct {
	id    api.SessionID
	why   api.Status
	label string
}

func endedLess(a, b *endedSession) bool { return a.id < b.id }

// endSession ends a session, immediately for all commands. Its waits and grants end as far as the
// entry's budget allows, and later entries end the rest.
func (s *State) endSession(ss *session, why api.Status) {
	s.sessions.Delete(ss)
	delete(s.sessionByID, ss.id)
	s.lastUsed = nil
	delete(s.opens, ss.nonce)
	s.rememberOpen(ss)
	s.quotas.Add(ss.identity, quota.Sessions, -1)
	s.quotas.Add(ss.identity, quota.Grants, -len(ss.events))
	s.quotas.Add(ss.identity, quota.Responses, -ss.window.charged())
	s.timers.remove(ss.timer)
	s.out = append(s.out, api.Outcome{
		Kind: api.OutcomeEnded, Pos: -1,
		Key: api.Key{Class: api.ClassSeq, Session: ss.id},
	})
	s.fill(len(s.out)-1, api.Result{Status: why, Session: ss.id})
	e := &endedSession{id: ss.id, why: why, label: ss.label}
	s.ended.ReplaceOrInsert(e)
	s.steps += changeSteps
	for !s.endPiece(e) && !s.isSpent() {
	}
}

// endPiece ends a batch of an ended session's waits or, once none are left, as many of its grants
// as the budget allows. In the reverse order, its own waits could block the locks that it releases.
// It returns true when nothing is left.
func (s *State) endPiece(e *endedSession) (done bool) {
	waits, more := s.someWaits(s.parked, &waiter{request: request{sender: e.id}},
		func(w *waiter) bool { return w.sender == e.id })
	onBehalf, others := s.someWaits(s.onBehalf, &waiter{request: request{holder: holder{session: e.id}}},
		func(w *waiter) bool { return w.session == e.id })
	slices.SortFunc(onBehalf, func(a, b *waiter) int { return cmp.Compare(a.turn, b.turn) })
	for _, w := range waits {
		s.withdraw(w, e.why)
	}
	for _, w := range onBehalf {
		s.withdraw(w, e.why)
	}
	for _, w := range onBehalf {
		s.endWait(w, api.Result{Status: api.StatusBadBeneficiary})
	}
	if !more && !others {
		done = s.endGrants(e)
	}
	for _, w := range append(waits, onBehalf...) {
		s.wakeQueues(w)
	}
	if done {
		s.ended.Delete(e)
		s.removeDisconnection(e.id)
		if u := s.presenceUpdateOf(e.id); u != nil {
			s.presenceUpdates.Delete(u)
		}
	}
	return done
}

// endGrants ends an ended session's grants, at least one, until the budget is spent. It returns
// true when none are left.
func (s *State) endGrants(e *endedSession) (done bool) {
	for g := s.firstGrant(e.id); g != nil; g = s.firstGrant(e.id) {
		s.endGrant(g, e.why)
		if s.isSpent() {
			return s.firstGrant(e.id) == nil
		}
	}
	return true
}

// firstGrant returns a session's first grant, or nil.
func (s *State) firstGrant(id api.SessionID) (first *grant) {
	p := &s.probe.grant
	p.session = id
	p.id = 0
	p.name = ""
	ordered.AscendFrom(s.grants, p, func(g *grant) bool {
		if g.session == id {
			first = g
		}
		return false
	})
	return first
}

// someWaits returns one batch of consecutive wanted waiters, starting at first. more reports
// whether another batch follows.
func (s *State) someWaits(
	table ordered.Tree[*waiter], first *waiter, wanted func(*waiter) bool,
) (all []*waiter, more bool) {
	places := 0
	for w := range from(table, first) {
		if !wanted(w) {
			return all, false
		}
		if places >= s.budget.waits {
			return all, true
		}
		all, places = append(all, w), places+len(w.specs)
	}
	return all, false
}

// isEnding reports whether a waiter's session, or its sender, has ended. Such a waiter is never
// granted, and is withdrawn soon.
func (s *State) isEnding(w *waiter) bool {
	return s.ended.Len() > 0 && (s.hasEnded(w.sender) || s.hasEnded(w.session))
}

func (s *State) hasEnded(id api.SessionID) bool { return s.ended.Has(&endedSession{id: id}) }

// endedLabel returns the label of an ended session that still has waits or grants.
func (c *content) endedLabel(id api.SessionID) string {
	if e, found := c.ended.Get(&endedSession{id: id}); found {
		return e.label
	}
	return ""
}

func codeEnded(x *codec.Coder[[]byte], e *endedSession) {
	codec.Number(x, &e.id)
	codec.Number(x, &e.why)
	x.Text(&e.label, api.LabelSizeMax)
}

// isKnown reports whether a session is open or still being cleaned up.
func (s *State) isKnown(id api.SessionID) bool { return s.session(id) != nil || s.hasEnded(id) }
