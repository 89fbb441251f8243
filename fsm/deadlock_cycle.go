package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

func (c *content) party(h holder) api.Party {
	p := api.Party{Session: h.session, Owner: h.shown()}
	if ss, found := c.sessions.Get(&session{id: h.session}); found {
		p.Label = ss.label
	} else {
		p.Label = c.endedLabel(h.session)
	}
	return p
}

// cycle returns the path from the new request back to itself. free is a search in which no holder
// waits for that request, so every waiter in the cycle is granted, each because of an earlier one.
// Following the grants backward therefore terminates.
func (f *deadlockSearch) cycle(free *deadlockSearch) []api.Link {
	var links []api.Link
	for at := f.asked; at != nil && len(links) < api.LinksMax; {
		link, next := f.blockerOf(at, free)
		if link.Name == "" {
			break
		}
		links = append(links, link)
		at = next
		if at == f.asked {
			break
		}
	}
	return links
}

// blockerOf finds why a waiter is not granted: a name that blocks it, and the party responsible.
func (f *deadlockSearch) blockerOf(w *waiter, free *deadlockSearch) (link api.Link, next *waiter) {
	rank := func(o *waiter) int {
		if o == f.asked {
			return 0
		}
		if p := free.waiters[o]; p != nil && p.granted > 0 {
			return p.granted
		}
		return deadlockVisitsMax + 1
	}
	best := rank(w)
	if w == f.asked {
		best = deadlockVisitsMax + 1
	}
	p := f.state(w)
	for i := range w.specs {
		spec := &w.specs[i]
		if p.admitted&(1<<i) != 0 {
			continue
		}
		consider := func(by *waiter, o obstacle) {
			if by != nil && rank(by) < best {
				best = rank(by)
				next = by
				link = o.link(&f.s.content, w, spec.Mode)
			}
		}
		considerKeeper := func(o obstacle) bool { consider(f.keeper(o, spec.Name), o); return true }
		f.obstaclesAbove(w, spec.Name, considerKeeper)
		f.obstaclesBelow(w, spec, considerKeeper)
		if l := f.s.lock(spec.Name); l != nil {
			f.blockersIn(l, w, spec, consider)
		}
	}
	return link, next
}

// blockersIn calls consider for each hold and waiter of a lock that might block w, with a waiter
// that keeps it in place, or nil.
func (f *deadlockSearch) blockersIn(l *lock, w *waiter, spec *api.LockSpec, consider func(*waiter, obstacle)) {
	blocks := func(mode api.Mode) bool { return spec.Mode != api.Shared || mode != api.Shared }
	l.holders.each(nil, func(g *grant) bool {
		f.s.visitsLeft--
		if blocks(g.mode) && g.id != w.converts {
			consider(f.waitsForHolder(g, spec.Name), obstacle{hold: g})
			consider(f.waitsForNested(g.ref(), spec.Name), obstacle{hold: g})
		}
		return f.s.visitsLeft > 0
	})
	if w != f.asked && f.asked.converts != 0 &&
		slices.ContainsFunc(f.asked.specs, func(o api.LockSpec) bool { return o.Name == spec.Name }) {
		upgrade := &queueEntry{waiter: f.asked, spec: &api.LockSpec{Name: spec.Name, Mode: api.Exclusive}}
		consider(f.asked, obstacle{entry: upgrade}) // it would go to the head of the queue
	}
	stopped := f.gateOf(w, spec.Name) != ""
	f.s.walkQueue(&f.s.probe.ahead, spec.Name, func(e *queueEntry) bool {
		f.s.visitsLeft--
		ahead, o := f.waiters[e.waiter], obstacle{entry: e}
		switch {
		case !e.waiter.before(&w.request) || f.s.visitsLeft <= 0:
			return false
		case e.waiter.awaitsRecall: // the search has passed it
		case f.gateOf(e.waiter, spec.Name) != "" && (!stopped || ahead == nil):
		case ahead == nil:
			return false // the search stopped at an earlier waiter
		case ahead.granted == 0:
			consider(e.waiter, o)
		case blocks(e.spec.Mode):
			consider(f.waitsFor(&e.waiter.holder, spec.Name), o)
			if e.waiter.converts != 0 {
				consider(f.waitsForNested(e.waiter.within[0], spec.Name), o)
			}
		}
		return true
	})
}
