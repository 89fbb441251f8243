package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A node can refuse sessions and holds that last too long, which another node, or the same one with
// other settings, has accepted. These queries let it tell what exists already. They change nothing.

// Continues reports whether c is a retry of a request that has been executed, or changes a hold
// without a session that already lasts longer than d. It ignores an OpWrite: see KeyOutlasts.
func (s *State) Continues(c *api.Command, d api.Duration) bool {
	defer func(steps int) { s.steps = steps }(s.steps)
	switch {
	case c.Op == api.OpOpen:
		_, isOpen := s.opens[c.Nonce]
		return isOpen
	case c.Op == api.OpExtend:
		return s.grant(api.ReservedSession, c.Grant).outlasts(d)
	case c.Op != api.OpAcquire && c.Op != api.OpDetach:
		return false
	case c.Behalf == api.BehalfSelf:
		ss := s.session(c.Session)
		return ss != nil && (ss.window.get(c.Seq) != nil || s.waiter(ss.id, c.Seq) != nil)
	case c.Manual != nil:
		g := s.valueHoldOf(c.Specs[0].Name)
		if g.outlasts(d) && (g.key.Hi == c.Nonce.Hi || g.token == c.Manual.Replaces) {
			return true
		}
	}
	_, isHeld := s.keys[idempotencyKey{c.For, c.Nonce}]
	first := &waiter{request: request{holder: holder{session: c.For}, key: c.Nonce}}
	waiting := while(s.onBehalf, first, func(w *waiter) bool { return w.session == c.For && w.key == c.Nonce })
	return c.Nonce != (api.Nonce{}) && (isHeld || len(waiting) > 0)
}

// KeyOutlasts reports whether a name has a value hold whose TTL was set to more than d, or to none.
func (s *State) KeyOutlasts(name string, d api.Duration) bool {
	defer func(steps int) { s.steps = steps }(s.steps)
	return s.valueHoldOf(name).outlasts(d)
}

// outlasts reports whether a grant was last given more than d, or no end. g can be nil.
func (g *grant) outlasts(d api.Duration) bool { return g != nil && (g.until == 0 || g.span > d) }
