package fsm

import "github.com/lockd-io/lockd/fsm/api"

// prefixLocks checks I15, and that the gates and the lock table agree with the queues.
func (c *checker) prefixLocks() {
	s, count := c.s, c.s.stops.Len()
	for l := range s.locks.from("") {
		if l.kind == api.KindPrefix {
			count++
			c.prefixLock(l)
		}
		switch inUse := l.holds > 0 || s.firstInLine(l) != nil; {
		case s.lock(l.name) != l, l.dormant && inUse:
			c.broken("I15: %q is in use, and invisible to the prefixes above it", l.name)
		case !l.dormant && !inUse && s.backlog.Len() == 0:
			c.broken("I2: %q is not in use, and blocks the prefixes above it", l.name)
		}
	}
	s.stops.Ascend(c.stop)
	if count != s.prefixes {
		c.broken("I15: %d prefix locks and stops are counted as %d", count, s.prefixes)
	}
}

// prefixLock checks that the holds below a prefix began after its own, as its holder's do. A key
// and the remainder of a MinHold replace an earlier hold, so their tokens prove nothing.
func (c *checker) prefixLock(prefix *lock) {
	var held *grant
	prefix.holders.each(nil, func(g *grant) bool { held = g; return false })
	if held == nil || held.kind != holderClient {
		return
	}
	for l := range from(c.s.locks.active, &lock{name: prefix.name + "\x00"}) {
		if !api.IsBelow(l.name, prefix.name) {
			return
		}
		l.holders.each(nil, func(g *grant) bool {
			return g.token > held.token || c.broken("I15: %q was granted while %q was held", prefix.name, l.name)
		})
	}
}

// stop checks that a stop belongs to a waiter, and that its gate is closed.
func (c *checker) stop(t stop) bool {
	s := c.s
	if gate, _ := s.stoppedAt(t.name, t.turn); gate != t.prefix || s.entryOf(t.name, t.turn) == nil {
		return c.broken("I5: waiter %d is stopped at %q, but is at another gate or does not exist", t.turn, t.prefix)
	}
	return s.isClosed(t.prefix, s.prefixLock(t.prefix), t.turn) || s.backlog.Len() > 0 ||
		c.broken("I2: waiter %d is stopped at the open gate of %q", t.turn, t.prefix)
}

// freezes checks that exactly the freezes in line close their gates (I18), and that they are
// audited.
func (c *checker) freezes() {
	count := 0
	for e := range c.s.lines.Ascend {
		if !e.waiter.isFreeze() {
			continue
		}
		count++
		if !c.s.freezes.Has(e) || !c.s.audited.Has(e.waiter) {
			c.broken("I18: the freeze of %q is not indexed, or not audited", e.spec.Name)
		}
	}
	if count != c.s.freezes.Len() {
		c.broken("I18: %d freezes are in line, and %d are indexed", count, c.s.freezes.Len())
	}
}
