package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// ends reports whether a grant will be released. If not, its name is rescanned when the wait that
// keeps it held is granted.
func (f *deadlockSearch) ends(g *grant, name string) bool {
	return f.waitsForHolder(g, name) == nil && f.waitsForNested(g.ref(), name) == nil
}

// waitsForHolder returns a waiter that blocks a grant's holder, or nil. A client returns an unused
// cached grant whatever its owner waits for.
func (f *deadlockSearch) waitsForHolder(g *grant, name string) *waiter {
	if f.s.listenerOf(g).isCached() {
		return nil
	}
	h := g.holder()
	return f.waitsFor(&h, name)
}

// waitsFor returns a waiter that blocks a holder, or nil.
func (f *deadlockSearch) waitsFor(h *holder, name string) (blocked *waiter) {
	if h.kind == holderValue || h.kind == holderNobody {
		return nil // these never wait
	}
	if f.asked.holder == *h && f.isBlocked(f.asked, name) {
		return f.asked
	}
	f.s.waitsOf(h, func(w *waiter) bool {
		f.s.visitsLeft--
		if f.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && f.s.visitsLeft > 0
	})
	return blocked
}

// waitsForNested returns a blocked waiter that is nested in a grant and so keeps it held, or nil.
func (f *deadlockSearch) waitsForNested(ref api.GrantRef, name string) (blocked *waiter) {
	if slices.Contains(f.asked.within, ref) && f.isBlocked(f.asked, name) {
		return f.asked
	}
	f.s.waitsWithin(ref, func(w *waiter) bool {
		f.s.visitsLeft--
		if f.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && f.s.visitsLeft > 0
	})
	return blocked
}

func (f *deadlockSearch) isBlocked(w *waiter, name string) bool {
	if w == f.asked && f.free {
		return false
	}
	if f.known {
		p := f.waiters[w]
		return p != nil && p.granted == 0
	}
	p := f.state(w)
	if p.granted == 0 {
		p.block(name)
	}
	return p.granted == 0
}
