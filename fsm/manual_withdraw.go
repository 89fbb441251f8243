package fsm

import "github.com/lockd-io/lockd/fsm/api"

// An attempt to take a manual hold can commit after its caller has left, and the hold might never
// expire. Its node therefore withdraws it: with OpAbandon, or with a void OpRelease if it already
// has the response. Meanwhile the caller might be retrying through another node. If the retry comes
// first in the log, the hold stays. Otherwise the retry takes a new hold.
//
// # Safety
//
// Invariant: a withdrawal never ends a hold that a caller has been told it has.
//
// Assumptions:
//
//   - Every other successful attempt ends the grant's doubt, or replaces the grant. Enforced by
//     [State.confirmManualHold] and [State.moveEnd].
//   - A node reports a hold only if its own attempt has succeeded, never because of a read, and
//     does not withdraw that attempt. Enforced by the packages service and web.
//   - Only a node sends a void OpRelease for a hold. Package service refuses a client's Behalf.

// confirmManualHold protects a hold from withdrawal, and returns its current grant.
func (s *State) confirmManualHold(g *grant) *grant {
	if g.doubt != doubtOneAttempt {
		return g
	}
	later, changed := *g, *g.terms // g might be in a View
	changed.doubt = doubtNone
	later.era, later.terms = s.era, s.terms.keep(changed)
	s.replaceGrant(&later)
	return &later
}

// withdrawManualHold ends a hold for the attempt that took it, unless another attempt has found it.
func (s *State) withdrawManualHold(g *grant) (ended bool) {
	//fault:reported-hold-is-withdrawn false
	if g.doubt != doubtOneAttempt {
		return false
	}
	key := g.idempotencyKey()
	s.endGrant(g, api.StatusAbandoned)
	if m := s.tombstones[key]; m != nil { // the request is not used up, since its caller got nothing
		s.tombstonesByEnd.Delete(m)
		delete(s.tombstones, key)
	}
	return true
}

// voidManualHold is withdrawManualHold for an OpRelease. It ignores every other kind of release.
func (s *State) voidManualHold(c *api.Command) (ended bool) {
	if !c.Void || c.Behalf != api.BehalfNobody {
		return false
	}
	g := s.valueHoldOf(c.Specs[0].Name)
	return g != nil && g.id == c.Grant && s.withdrawManualHold(g)
}
