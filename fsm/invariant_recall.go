package fsm

import "github.com/lockd-io/lockd/fsm/api"

// listeners checks I16 and I17, and the indexes of recalls.
func (c *checker) listeners() {
	s := c.s
	unrecalled := 0
	cached := 0
	for n := range s.listeners.Ascend {
		rows := s.namesOf(n.Session, n.Grant)
		switch {
		case len(rows) == 0 || n.Session == api.ReservedSession:
			c.broken("I16: grant %d accepts recalls, but has ended or has no session", n.Grant)
			return
		case (n.deadline > 0) != (n.recalled && n.isCached()):
			c.broken("I17: grant %d has a recall deadline but must not, or the reverse", n.Grant)
		case n.isCached():
			cached++
			c.block(n, rows)
		}
		c.timer(n.timer, n.deadline, timerRecall, uint64(n.Grant))
		for i := 0; !n.recalled && i < len(rows); i++ {
			unrecalled++
			c.unrecalled(n, rows[i])
		}
	}
	tries := 0
	for e := range s.queues.Ascend {
		if e.waiter.awaitsRecall {
			tries++
			if !s.tries.Has(e) || e.waiter.deadline == 0 {
				c.broken("I5: waiter %d is a try, and is not indexed or has no deadline", e.waiter.turn)
			}
		}
	}
	if unrecalled != s.unrecalled.Len() || cached != s.cached.Len() || tries != s.tries.Len() {
		c.broken("I16: %d listeners, %d cached grants and %d tries; the indexes have %d, %d and %d",
			unrecalled, cached, tries, s.unrecalled.Len(), s.cached.Len(), s.tries.Len())
	}
	if s.reservedUntil > s.now {
		c.broken("I3: tokens are reserved for the future")
	}
}

// block checks a cached grant and its tokens.
func (c *checker) block(n *listener, rows []*grant) {
	g := rows[0]
	last := g.token + api.Token(n.tokens) - 1
	switch {
	case len(rows) > 1 || c.s.lock(g.name).kindOf(g.mode) != api.KindLock || n.tokens > api.BlockMax:
		c.broken("I17: grant %d is cached, but is not for one lock", g.id)
	case last > c.s.LastToken():
		c.broken("I3: the block of grant %d ends at the unreserved token %d", g.id, last)
	}
}

// unrecalled checks that no request waits for one name of a listener.
func (c *checker) unrecalled(n *listener, g *grant) {
	s, l := c.s, c.s.lock(g.name)
	wanted, converts := s.isWanted(l)
	switch {
	case !s.unrecalled.Has(heldName{g.name, n.isCached(), n.GrantRef}):
		c.broken("I16: grant %d is not indexed for %q", g.id, g.name)
	case s.backlog.Len() == 0 && (wanted && converts != g.id || n.isCached() && s.isWatched(l)):
		c.broken("I16: %q is wanted, and grant %d was not recalled", g.name, g.id)
	}
}

// demands checks the sums on which I16 relies for semaphores.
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
	for l := range c.s.locks.from("") {
		if d := c.s.demands[l.name]; d != counted[l.name] {
			c.broken("I16: %q counts the permits %+v, and has %+v", l.name, d, counted[l.name])
		}
	}
	if len(counted) != len(c.s.demands) {
		c.broken("I16: %d semaphores are in demand, and %d are indexed", len(counted), len(c.s.demands))
	}
}
