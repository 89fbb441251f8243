package fsm

import "github.com/lockd-io/lockd/fsm/api"

func (c *content) party(h holder) api.Party {
	p := api.Party{Session: h.session, Owner: h.shown()}
	if ss, found := c.sessions.Get(&session{id: h.session}); found {
		p.Label = ss.label
	} else {
		p.Label = c.endedLabel(h.session)
	}
	return p
}

// An obstacle is a hold or an earlier waiter that keeps a waiter from one of its names.
type obstacle struct {
	hold  *grant      // or nil
	entry *queueEntry // if hold is nil
}

// link describes how an obstacle blocks a waiter.
func (o obstacle) link(c *content, w *waiter, mode api.Mode) api.Link {
	l := api.Link{Mode: mode, Waiter: c.party(w.holder)}
	if g := o.hold; g != nil {
		l.Name = g.name
		l.Blocker = c.party(g.holder())
		l.Has = g.mode
		return l
	}
	spec, ahead := o.entry.spec, o.entry.waiter
	l.Name = spec.Name
	l.Blocker = c.party(ahead.holder)
	l.Has = spec.Mode
	l.Waits = true
	return l
}

// cycle returns the path from the new request back to itself. free is a search in which no holder
// waits for that request, so every waiter in the cycle is granted, each because of an earlier one.
// Following the grants backward therefore terminates.
func (d *deadlockSearch) cycle(free *deadlockSearch) []api.Link {
	var links []api.Link
	for at := d.asked; at != nil && len(links) < api.LinksMax; {
		link, next := d.blockerOf(at, free)
		if link.Name == "" {
			break
		}
		links = append(links, link)
		at = next
		if at == d.asked {
			break
		}
	}
	return links
}

// blockerOf finds why a waiter is not granted: a name that blocks it, and the party responsible.
func (d *deadlockSearch) blockerOf(w *waiter, free *deadlockSearch) (link api.Link, next *waiter) {
	rank := func(o *waiter) int {
		if o == d.asked {
			return 0
		}
		if state := free.waiters[o]; state != nil && state.granted > 0 {
			return state.granted
		}
		return deadlockVisitsMax + 1
	}
	best := rank(w)
	if w == d.asked {
		best = deadlockVisitsMax + 1
	}
	state := d.stateOf(w)
	for i := range w.specs {
		spec := &w.specs[i]
		if state.admitted&(1<<i) != 0 {
			continue
		}
		consider := func(by *waiter, o obstacle) {
			if by != nil && rank(by) < best {
				best = rank(by)
				next = by
				link = o.link(&d.s.content, w, spec.Mode)
			}
		}
		if l := d.s.lock(spec.Name); l != nil {
			d.blockersIn(l, w, spec, consider)
		}
	}
	return link, next
}

// blockersIn calls consider for each hold and waiter of a lock that might block w, with a waiter
// that keeps it in place, or nil.
func (d *deadlockSearch) blockersIn(l *lock, w *waiter, spec *api.LockSpec, consider func(*waiter, obstacle)) {
	blocks := func(mode api.Mode) bool { return spec.Mode != api.Shared || mode != api.Shared }
	l.holders.each(nil, func(g *grant) bool {
		d.s.visitsLeft--
		if blocks(g.mode) && g.id != w.converts {
			by := g.holder()
			consider(d.blockedWaitOf(&by, spec.Name), obstacle{hold: g})
			consider(d.nestedKeeper(g.ref(), spec.Name), obstacle{hold: g})
		}
		return d.s.visitsLeft > 0
	})
	if w != d.asked && d.asked.isConversion() && d.asked.indexOf(spec.Name) >= 0 {
		upgrade := &queueEntry{waiter: d.asked, spec: &api.LockSpec{Name: spec.Name, Mode: api.Exclusive}}
		consider(d.asked, obstacle{entry: upgrade}) // it would go to the head of the queue
	}
	d.s.walkQueue(&d.s.probe.ahead, spec.Name, func(e *queueEntry) bool {
		d.s.visitsLeft--
		ahead, o := d.waiters[e.waiter], obstacle{entry: e}
		switch {
		case !e.waiter.before(&w.request) || d.s.visitsLeft <= 0:
			return false
		case ahead == nil:
			return false // the search stopped at an earlier waiter
		case ahead.granted == 0:
			consider(e.waiter, o)
		case blocks(e.spec.Mode):
			consider(d.blockedWaitOf(&e.waiter.holder, spec.Name), o)
			if e.waiter.isConversion() {
				consider(d.nestedKeeper(e.waiter.within[0], spec.Name), o)
			}
		}
		return true
	})
}
