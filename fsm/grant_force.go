package fsm

import (
	"cmp"

	"github.com/lockd-io/lockd/fsm/api"
)

// force executes OpForce: it ends all holds of a name, one session's holds, or the hold with a
// given token. A grant ends as a whole, because a client that acquired several names atomically
// never expects to hold only some.
//
// Result.Forced is the number of grants ended, at most forcedMax, and Result.Token is their highest
// token. If more might remain, the result is Unfinished, and the caller must resend the command
// with LastToken set to Result.UnfinishedUpTo.
func (s *State) force(c *api.Command) api.Result {
	if c.Target != 0 {
		w := s.waiter(c.For, c.Target)
		if w == nil || w.isKeyspaceKey() { // an etcd client's wait ends with its key
			return api.Result{Status: api.StatusNotHeld}
		}
		s.refuseWaiter(w, api.StatusForced)
		s.refuseKey(&w.request, api.StatusForced)
		return api.ForcedOut(1)
	}
	if len(c.Specs) == 0 {
		ss := s.session(c.For)
		if ss == nil {
			return api.Result{Status: api.StatusNotHeld} // StatusSessionGone would refer to the sender
		}
		result := api.ForcedOut(int(ss.grants))
		s.endSession(ss, api.StatusSessionGone)
		return result
	}
	name := c.Specs[0].Name
	var ended []*grant
	if l := s.lock(name); l != nil {
		l.holders.each(nil, func(g *grant) bool {
			s.steps++
			if (c.For == api.ReservedSession || g.session == c.For) && (c.Token == 0 || g.token == c.Token) &&
				(c.LastToken == 0 || g.token <= c.LastToken) {
				copied := *g // an ended grant's memory is reused
				ended = append(ended, &copied)
			}
			return len(ended) < forcedMax
		})
	}
	if len(ended) == 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.ForcedOut(len(ended))
	if len(ended) == forcedMax {
		result.MarkUnfinishedUpTo(cmp.Or(c.LastToken, s.LastToken()))
	}
	for _, was := range ended {
		result.Token = max(result.Token, was.token)
		g := s.grant(was.session, was.id)
		if was.kind == holderKey { // an etcd client holds the lock while its key exists
			s.space.Evict(was.owner, (*keyspaceLocks)(s).Next())
		}
		s.loseGrant(g, api.StatusForced)
	}
	return result
}
