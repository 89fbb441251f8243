package fsm

import "github.com/lockd-io/lockd/fsm/api"

// extend moves a grant's MaxHold deadline, but never earlier, since the client might rely on the
// later one. A grant without a deadline stays without one.
func (s *State) extend(ss *session, c *api.Command) api.Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal != 0 {
		return api.Result{Status: refusal}
	}
	r := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token, Until: g.until}
	if until := s.now.Add(c.MaxHold); g.until != 0 && until > g.until {
		s.moveEnd(g, until)
		r.Until = until
	}
	return r
}

// spanTo returns the time until a deadline, or 0 if there is none or it has passed. A grant can be
// overdue, because an entry expires only a limited number.
func (s *State) spanTo(until api.Instant) api.Duration { return max(0, until.Sub(s.now)) }

// moveEnd sets the deadline of all rows of g's grant; 0 means none.
func (s *State) moveEnd(g *grant, until api.Instant) {
	if g.kind == holderValue { // not plain
		s.leaveTrace(g.name)
	}
	t := g.timer
	switch {
	case until == 0:
		s.timers.remove(t)
		t = nil
	case t == nil:
		t = s.timers.add(until, timerGrant, uint64(g.id), g.session)
	default:
		s.timers.move(t, until)
	}
	for _, row := range s.namesOf(g.session, g.id) {
		later, changed := *row, *row.terms // row might be in a View
		changed.span = s.spanTo(until)
		changed.doubt = doubtNone
		later.era = s.era
		later.until = until
		later.timer = t
		later.terms = s.terms.keep(changed)
		s.replaceGrant(&later)
		s.noteGrant(api.ChangeExtended, &later, api.StatusOK)
	}
}
