package fsm

import "slices"

// WaitChain says what keeps a lock from becoming free: what a holder of it waits for, who has that, what he waits for, and so on, up to somebody who waits
// for nothing. It is empty if no holder waits.
func (v *View) WaitChain(name string) (links []Link) {
	l, ok := v.locks.Get(&lock{name: name})
	if !ok {
		return nil
	}
	var at *waiter
	seenHolders := 0
	l.holders.each(nil, func(g *grant) bool {
		at = v.waitOf(g)
		seenHolders++
		return at == nil && seenHolders < whyMax
	})
	for seen := []*waiter(nil); at != nil && len(links) < linksMax && !slices.Contains(seen, at); {
		seen = append(seen, at)
		link, next := v.reason(at)
		if link.Name == "" {
			break
		}
		links, at = append(links, link), next
	}
	return links
}

// waitOf is a waiter that keeps a grant from being released; nil if there is none.
func (c *content) waitOf(g *grant) (blocked *waiter) {
	h := g.holder()
	first := queueEntry{waiter: &waiter{request: request{holder: h}}, want: &LockSpec{}}
	c.ownerQueues.AscendGreaterOrEqual(&first, func(e *queueEntry) bool {
		if e.waiter.holder == h {
			blocked = e.waiter
		}
		return false
	})
	if blocked == nil {
		c.nested.AscendGreaterOrEqual(nestedWait{g.ref(), &waiter{}}, func(n nestedWait) bool {
			if n.GrantRef == g.ref() {
				blocked = n.waiter
			}
			return false
		})
	}
	return blocked
}

// reason is why a waiter is not granted: somebody who has one of its names or, if none is held, is before it in a queue. next is for whom that one waits;
// nil if he does not.
func (v *View) reason(w *waiter) (link Link, next *waiter) {
	for i := range w.wants {
		want := &w.wants[i]
		l, ok := v.locks.Get(&lock{name: want.Name})
		if !ok || l.fits(want.Mode, want.Permits, want.Limit) {
			continue
		}
		seen := 0
		l.holders.each(nil, func(g *grant) bool {
			if seen++; seen > whyMax {
				return false
			}
			if g.holder() == w.holder && l.kind == KindLock {
				return true
			}
			link = Link{Name: want.Name, Mode: want.Mode, Waiter: v.party(w.holder), Blocker: v.party(g.holder()), Has: g.mode, Since: g.since}
			next = v.waitOf(g)
			return next == nil // somebody who waits explains more
		})
		if link.Name != "" {
			return link, next
		}
	}
	for i := range w.wants {
		name := w.wants[i].Name
		for e := range from(v.queues, firstOf(name)) {
			if e.want.Name != name || !e.waiter.before(&w.request) {
				break
			}
			ahead := e.waiter
			return Link{
				Name: name, Mode: w.wants[i].Mode, Waiter: v.party(w.holder), Blocker: v.party(ahead.holder), Has: e.want.Mode, Waits: true, Since: ahead.since,
			}, ahead
		}
	}
	return Link{}, nil
}
