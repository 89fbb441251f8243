package fsm

import "cmp"

// force ends the holds of a name on an operator's order: all of them, those of one session, or the one with a
// token. The grants end whole: a client that has acquired several names in one step loses all of them,
// because it never expects to hold only some. Result.Value is the number of grants that have ended, Token the
// highest that is dead now. There are at most forcedMax; if there may be others, Result.Place is 1, and the
// command must be sent again, with Result.Rest as its LastToken: that is the latest token that any of them
// can have.
func (s *State) force(c *Command) Result {
	if c.Target != 0 {
		w := s.waiter(c.For, c.Target)
		if w == nil || w.isPlace() { // that of an etcd client ends with its key
			return Result{Status: StatusNotHeld}
		}
		key := keyOf{w.session, w.key}
		s.refuseWaiter(w, StatusForced)
		s.refuseKey(key, StatusForced)
		return Result{Status: StatusOK, Value: 1}
	}
	if len(c.Specs) == 0 {
		ss := s.session(c.For)
		if ss == nil {
			return Result{Status: StatusNotHeld} // the other status would be about the sender
		}
		result := Result{Status: StatusOK, Value: uint64(ss.grants)}
		s.endSession(ss, StatusSessionGone)
		return result
	}
	name := c.Specs[0].Name
	var ended []*grant
	if l := s.lock(name); l != nil {
		l.holders.each(nil, func(g *grant) bool {
			s.steps++
			if (c.For == ReservedSession || g.session == c.For) && (c.Token == 0 || g.token == c.Token) && (c.LastToken == 0 || g.token <= c.LastToken) {
				copied := *g // the memory of a grant that has ended is used again
				ended = append(ended, &copied)
			}
			return len(ended) < forcedMax
		})
	}
	if len(ended) == 0 {
		return Result{Status: StatusNotHeld}
	}
	result := Result{Status: StatusOK, Value: uint64(len(ended))}
	if len(ended) == forcedMax {
		result.Position, result.Rest = 1, Tokens(cmp.Or(c.LastToken, s.LastToken()).append(nil))
	}
	for _, was := range ended {
		result.Token = max(result.Token, was.token)
		g := s.grant(was.session, was.id)
		if was.kind == holderKey { // its client holds the lock as long as that exists
			s.space.Remove(was.owner, (*places)(s).Next())
		}
		s.loseGrant(g, StatusForced)
	}
	return result
}
