package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A conversion waits while its owner holds the lock (rwlock_convert.go). Deadlock detection must
// not count that hold against it.

// A conversion is a waiting change of a grant's mode. The zero value replaces no grant.
type conversion struct {
	of api.GrantID
	to api.Mode
}

// replaces reports whether the conversion changes the mode of g, which then does not block it.
func (c conversion) replaces(g *grant) bool { return g.id == c.of && g.mode != c.to }

// firstConversion returns the conversion, if any, at the head of a name's queue.
func (d *deadlockSearch) firstConversion(name string) (first conversion) {
	if i := d.asked.indexOf(name); i >= 0 && d.asked.isConversion() {
		return conversion{d.asked.converts, d.asked.specs[i].Mode}
	}
	d.s.walkQueue(&d.s.probe.ahead, name, func(e *queueEntry) bool {
		first = conversion{e.waiter.converts, e.spec.Mode}
		return false
	})
	return first
}

// keepsConverted reports whether w converts a grant in which a blocked waiter is nested. That
// waiter then keeps the new grant.
func (d *deadlockSearch) keepsConverted(w *waiter, name string) bool {
	return w.isConversion() && d.nestedKeeper(w.within[0], name) != nil
}

// upgradeCycle returns the cycle that an upgrade would form with another waiting upgrade, or nil.
func (s *State) upgradeCycle(r *request, specs []api.LockSpec) (links []api.Link) {
	for i := range specs {
		spec := &specs[i]
		s.walkQueue(&s.probe.outer, spec.Name, func(e *queueEntry) bool {
			if o := e.waiter; o.isConversion() && o.converts != r.converts {
				me, other := s.party(r.holder), s.party(o.holder)
				links = []api.Link{
					{Name: spec.Name, Mode: spec.Mode, Waiter: me, Blocker: other, Has: api.Shared},
					{Name: spec.Name, Mode: e.spec.Mode, Waiter: other, Blocker: me, Has: api.Shared},
				}
			}
			return false
		})
		if links != nil {
			return links
		}
	}
	return nil
}
