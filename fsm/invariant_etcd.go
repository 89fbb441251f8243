package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// etcdKeys checks the keyspace and I10: the keys under NAME/ are in the order in which their owners
// hold and wait for NAME. An etcd client considers itself the holder when its key is first.
func (c *checker) etcdKeys() {
	s := c.s
	if err := s.space.Check(keyspace.Revision(s.LastToken())); err != nil {
		c.broken("I10: %v", err)
	}
	var keys [4]int // by keyspace.Use
	for p := range s.space.Pairs {
		keys[p.Use]++
	}
	owners := 0
	count := func(h holder, name string, isTimed bool) bool {
		if h.kind != holderKey {
			return true
		}
		if isTimed {
			return c.broken("I10: the hold or wait of %q can expire without its key", h.owner)
		}
		owners++
		p := s.space.Pair(h.owner)
		return p != nil && p.Lock() == name || c.broken("I10: %q holds or waits for %q, and is no such key", h.owner, name)
	}
	s.grants.Ascend(func(g *grant) bool { return count(g.holder(), g.name, g.until > 0) })
	s.queues.Ascend(func(e *queueEntry) bool {
		w := e.waiter
		return count(w.holder, e.spec.Name, w.deadline > 0 || w.maxHold > 0)
	})
	placeholders, named := 0, 0
	s.locks.Ascend(func(l *lock) bool {
		if l.named {
			named++
			//fault:check-only-counts-placeholders skip
			c.placeholderKey(l.name)
		}
		return !l.shown || c.shownQueue(l, &placeholders)
	})
	if keys[keyspace.Queued]+keys[keyspace.Single] != owners || placeholders != s.placeholders.Len() ||
		keys[keyspace.Placeholder] != placeholders+named {
		c.broken("I10: %v keys by use; %d hold or wait, %d of %d placeholders have an owner, %d are names",
			keys, owners, placeholders, s.placeholders.Len(), named)
	}
}

// placeholderKey checks that the key which a lock will delete is a placeholder.
func (c *checker) placeholderKey(key string) {
	if p := c.s.space.Pair(key); p == nil || p.Use != keyspace.Placeholder {
		c.broken("I10: %q is not a placeholder", key)
	}
}

// shownQueue checks that a lock's holders and waiters are in the same order as their keys.
func (c *checker) shownQueue(l *lock, placeholders *int) bool {
	s := c.s
	held := keyspace.Revision(0)
	last := keyspace.Revision(0)
	ok := true
	placed := false
	created := func(h holder, turn api.WaiterID) keyspace.Revision {
		key := h.owner
		if l.needsPlaceholder(&h) {
			t, has := s.placeholders.Get(&placeholder{name: l.name, holder: h, turn: turn})
			if !has {
				return 0
			}
			*placeholders++
			key = t.key
			c.placeholderKey(key)
		}
		if p := s.space.Pair(key); p != nil {
			return p.Created
		}
		return 0
	}
	var before *grant
	l.holders.each(nil, func(g *grant) bool {
		if h := g.holder(); (before == nil || !sameHold(before, g)) && !l.isGuest(&h) {
			at := created(h, 0)
			held = max(held, at)
			ok = ok && at > 0
		}
		before, placed = g, g.kind == holderKey
		return ok
	})
	s.walkQueue(&s.probe.outer, l.name, func(e *queueEntry) bool {
		if e.waiter.isConversion() {
			return true
		}
		at := created(e.waiter.holder, e.waiter.turn)
		ok = ok && at > last && (!placed && !e.waiter.isKeyspaceKey() || at > held)
		last = at
		return ok
	})
	return ok || c.broken("I10: the keys of %q are not in the order of its queue", l.name)
}
