package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// WaitChain explains what keeps a lock held: what one of its holders waits for, who holds that, and
// so on, up to a holder that is not waiting. It is empty if no holder is waiting.
func (v *View) WaitChain(name string) (links []api.Link) {
	l := v.lock(name)
	if l == nil {
		return nil
	}
	var at *waiter
	seenHolders := 0
	l.holders.each(nil, func(g *grant) bool {
		at = v.waitOf(g)
		seenHolders++
		return at == nil && seenHolders < waitChainHoldersMax
	})
	for seen := []*waiter(nil); at != nil && len(links) < api.LinksMax && !slices.Contains(seen, at); {
		seen = append(seen, at)
		link, next := v.reason(at)
		if link.Name == "" {
			break
		}
		links, at = append(links, link), next
	}
	return links
}

// waitOf returns a waiter that keeps a grant from being released, or nil.
func (c *content) waitOf(g *grant) (blocked *waiter) {
	h := g.holder()
	first := queueEntry{waiter: &waiter{request: request{holder: h}}, spec: &api.LockSpec{}}
	ordered.AscendFrom(c.ownerQueues, &first, func(e *queueEntry) bool {
		if e.waiter.holder == h {
			blocked = e.waiter
		}
		return false
	})
	if blocked == nil {
		ordered.AscendFrom(c.nested, nestedWait{g.ref(), &waiter{}}, func(n nestedWait) bool {
			if n.GrantRef == g.ref() {
				blocked = n.waiter
			}
			return false
		})
	}
	return blocked
}

// reason returns why a waiter is not granted: a holder of one of its names or, failing that, a
// waiter ahead of it. next is that party's own wait, or nil.
func (v *View) reason(w *waiter) (link api.Link, next *waiter) {
	for i := range w.specs {
		spec := &w.specs[i]
		l := v.lock(spec.Name)
		if l == nil || l.fits(spec.Mode, spec.Permits, spec.Limit) {
			continue
		}
		seen := 0
		l.holders.each(nil, func(g *grant) bool {
			seen++
			if seen > waitChainHoldersMax {
				return false
			}
			if g.holder() == w.holder && g.mode != api.Counted && spec.Mode != api.Counted {
				return true
			}
			link = api.Link{
				Name: spec.Name, Mode: spec.Mode, Waiter: v.party(w.holder), Blocker: v.party(g.holder()), Has: g.mode,
			}
			next = v.waitOf(g)
			return next == nil // prefer a holder that is waiting
		})
		if link.Name != "" {
			return link, next
		}
	}
	for i := range w.specs {
		name := w.specs[i].Name
		for e := range from(v.queues, firstOf(name)) {
			if e.spec.Name != name || !e.waiter.beforeIn(name, &w.request) {
				break
			}
			ahead := e.waiter
			return api.Link{
				Name: name, Mode: w.specs[i].Mode, Waiter: v.party(w.holder), Blocker: v.party(ahead.holder), Has: e.spec.Mode,
				Waits: true,
			}, ahead
		}
	}
	return api.Link{}, nil
}
