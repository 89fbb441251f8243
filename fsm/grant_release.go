package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// release executes OpRelease. The status is StatusNotHeld if the grant has already ended.
func (s *State) release(ss *session, c *api.Command) api.Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal != 0 {
		if s.voidManualHold(c) { // not plain
			return api.Result{Status: api.StatusOK, Grant: c.Grant}
		}
		s.releaseConverted(ss, c) // hook
		return api.Result{Status: refusal}
	}
	result := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	if c.Job != nil {
		s.jobTable.Report(g.id, c) // hook
	}
	name := g.name // its memory is reused
	if c.Void {    // for a plain mutex, undo is endGrant
		result.Count = s.undo(g)
	} else {
		result.Count = s.endGrant(g, api.StatusOK)
	}
	//fault:any-release-frees true
	if c.Frees { // not plain
		s.free(name)
	}
	return result
}

// grantOfCommand returns the first row of the grant that a release or extension names. Only a
// holderClient's grant can be reached by its ID.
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
	s.notifyOfLoss(g, why)
	s.endGrant(g, why)
}

func (s *State) notifyOfLoss(g *grant, why api.Status) {
	if ss := s.session(g.session); ss != nil {
		s.addEvent(ss, api.OutcomeLoss, 0, api.Result{Status: why, Grant: g.id, Token: g.token})
	}
}

// endGrant ends all rows of g's grant. For a single-name grant, it returns how many grants remain
// in the hold.
func (s *State) endGrant(g *grant, why api.Status) (left uint32) {
	rows := s.namesOf(g.session, g.id)
	s.timers.remove(g.timer)
	s.beforeGrantEnds(g, rows, why) // hook
	if ss := s.session(g.session); ss != nil {
		s.own(ss).grants -= uint32(len(rows))
	}
	s.steps += changeSteps * len(rows)
	ref, name := g.ref(), g.name // endRow recycles g
	for _, row := range rows {
		left = s.endRow(row, why)
	}
	s.afterGrantEnds(ref, name) // hook
	if len(rows) > 1 {
		return 0
	}
	return left
}

// endRow ends a grant of one name, and returns how many grants remain in its hold. The hold ends
// with its last grant.
func (s *State) endRow(row *grant, why api.Status) (left uint32) {
	s.noteGrant(api.ChangeEnded, row, why)
	s.grants.Delete(row)
	s.quotas.Add(row.identity, quota.Grants, -1)
	s.quotas.Add(row.identity, quota.KeyBytes, -row.valueSize())
	l, minHoldEnd := s.ownLock(s.lockOf(row)), row.keptUntil(why)
	l.holders.remove(row)
	if row.count != nil {
		*row.count--
	}
	switch other := s.remainingHold(l, row); {
	case other != nil:
		other = s.leaveMinHold(other, minHoldEnd) // hook
		left = other.depth()
		s.wakeAfterExit(l, other)
	case minHoldEnd > s.now: // not plain
		s.keepHold(l, row, minHoldEnd)
		s.updateReentries(l, row.holder())
	default:
		s.endHold(l, row)
	}
	l.grants--
	if row.era == s.era {
		s.spareGrants.put(row)
	}
	return left
}

// endHold frees a lock of the hold whose last grant has ended, and wakes its queue (I2).
func (s *State) endHold(l *lock, last *grant) {
	s.timings.Holds = append(s.timings.Holds, s.now.Sub(last.since))
	l.leave(last.permits, last.limit)
	s.updateKind(l) // hook
	s.updateReentries(l, last.holder())
	//fault:lost-wakeup skip
	s.wakeQueue(l.name)
	if l.shown {
		s.leavePlaceholder(l, last) // hook
	}
}
