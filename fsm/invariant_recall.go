package fsm

import "github.com/lockd-io/lockd/fsm/api"

// listeners checks I14, and the index of recalls.
func (c *checker) listeners() {
	s, unrecalled := c.s, 0
	for n := range s.listeners.Ascend {
		rows := s.namesOf(n.Session, n.Grant)
		if len(rows) == 0 || n.Session == api.ReservedSession {
			c.broken("I14: grant %d accepts recalls, but has ended or has no session", n.Grant)
			return
		}
		for i := 0; !n.recalled && i < len(rows); i++ {
			unrecalled++
			c.unrecalled(rows[i])
		}
	}
	if unrecalled != s.unrecalled.Len() {
		c.broken("I14: %d names of listeners were not recalled, and %d are indexed", unrecalled, s.unrecalled.Len())
	}
}

// unrecalled checks that no request waits for one name of a listener.
func (c *checker) unrecalled(g *grant) {
	s, l := c.s, c.s.lock(g.name)
	wanted, converts := s.isWanted(l)
	switch {
	case !s.unrecalled.Has(heldName{g.name, g.ref()}):
		c.broken("I14: grant %d is not indexed for %q", g.id, g.name)
	case s.backlog.Len() == 0 && wanted && converts != g.id:
		c.broken("I14: %q is wanted, and grant %d was not recalled", g.name, g.id)
	}
}

// demands checks the sums on which I14 relies for semaphores.
func (c *checker) demands() {
	counted := make(demands)
	for e := range c.s.queues.Ascend {
		counted.add(e.spec.Name, demand{queued: int64(e.spec.Permits)})
	}
	for e := range c.s.lines.Ascend {
		counted.add(e.spec.Name, demand{awaited: int64(e.spec.Permits)})
	}
	for n := range c.s.listeners.Ascend {
		for _, g := range c.s.namesOf(n.Session, n.Grant) {
			counted.add(g.name, demand{recalled: n.recalledPermits(g)})
		}
	}
	for l := range c.s.locks.Ascend {
		if d := c.s.demands[l.name]; d != counted[l.name] {
			c.broken("I14: %q counts the permits %+v, and has %+v", l.name, d, counted[l.name])
		}
	}
	if len(counted) != len(c.s.demands) {
		c.broken("I14: %d semaphores are in demand, and %d are indexed", len(counted), len(c.s.demands))
	}
}
