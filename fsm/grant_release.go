package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// release executes OpRelease. The status is StatusNotHeld if the grant has already ended.
func (s *State) release(ss *session, c *api.Command) api.Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal != 0 {
		s.releaseConverted(ss, c)
		return api.Result{Status: refusal}
	}
	result := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	if c.Job != nil {
		s.reportRun(g.id, c)
	}
	if c.Void {
		result.Count = s.undo(g)
	} else {
		result.Count = s.endGrant(g, api.StatusOK)
	}
	return result
}

// grantOfCommand returns the first row of the grant that a release or extension names. A Redis or
// etcd key's grant cannot be reached by its ID.
func (s *State) grantOfCommand(ss *session, c *api.Command) (*grant, api.Status) {
	to, refusal := s.holderOf(ss, c)
	if refusal != 0 {
		return nil, refusal
	}
	rows := s.entitled(to.id, c.Grant, c.Proof)
	if c.Own && len(rows) > 0 && rows[0].identity.Title() != c.Identity {
		return nil, api.StatusNotHeld
	}
	for _, row := range rows {
		if c.Behalf == api.BehalfSelf || row.name == c.Specs[0].Name && row.kind == holderClient {
			return rows[0], 0
		}
	}
	return nil, api.StatusNotHeld
}

// loseGrant ends a grant that its client has not released, and notifies its session.
func (s *State) loseGrant(g *grant, why api.Status) {
	if ss := s.session(g.session); ss != nil {
		s.addEvent(ss, api.OutcomeLoss, 0, api.Result{Status: why, Grant: g.id, Token: g.token})
	}
	s.endGrant(g, why)
}

// endGrant ends all rows of g's grant. A hold ends with its last grant. For a single-name grant, it
// returns how many grants remain in the hold.
func (s *State) endGrant(g *grant, why api.Status) (left uint32) {
	rows := s.namesOf(g.session, g.id)
	s.timers.remove(g.timer)
	s.endKey(g)
	if len(s.running) > 0 { //mutant:equivalent >= only a shortcut
		s.loseRun(g.id, why)
	}
	if s.listeners.Len() > 0 { //mutant:equivalent >= only a shortcut
		s.endListener(rows)
	}
	if s.nested.Len() > 0 { //mutant:equivalent >= only a shortcut
		defer s.endConversions(g.name, g.ref(), api.Nonce{}) // g might be reused by then
	}
	if ss := s.session(g.session); ss != nil {
		s.own(ss).grants -= uint32(len(rows))
	}
	s.steps += changeSteps * len(rows)
	for _, row := range rows {
		s.noteGrant(api.ChangeEnded, row, why)
		s.grants.Delete(row)
		s.quotas.Add(row.identity, quota.Grants, -1)
		s.quotas.Add(row.identity, quota.KeyBytes, -row.valueSize())
		l, until := s.ownLock(s.lockOf(row)), row.keptUntil(why)
		l.holders.remove(row)
		if row.count != nil {
			*row.count--
		}
		switch other := s.remainingHold(l, row); {
		case other == nil && until > s.now:
			s.keepHold(l, row, until)
			s.updateReentries(l, row.holder())
		case other == nil:
			s.timings.Holds = append(s.timings.Holds, s.now.Sub(row.since))
			l.leave(row.permits, row.limit)
			s.updateReentries(l, row.holder())
			//fault:lost-wakeup skip
			s.wakeQueue(l.name)
			if l.shown {
				s.leavePlaceholder(l, row)
			}
		default:
			other = s.leaveMinHold(other, until)
			left = other.depth()
			switch {
			case l.waiting == 0:
			case left == api.ReentryMax-1: // the owner can re-enter again, so its waiters stop blocking others
				s.updateReentries(l, other.holder())
				s.wakeOwner(other)
				s.wakeQueue(l.name)
			case left == 1:
				if first := s.firstInLine(l); first != nil && first.isConversion() { // a conversion needs a single-grant hold
					s.wakeQueue(l.name)
				}
			}
		}
		l.grants--
		if row.era == s.era {
			s.spareGrants.put(row)
		}
	}
	if len(rows) > 1 {
		left = 0
	}
	return left
}
