package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A grant's keeper is a blocked waiter that keeps it from being released: one with the same holder,
// or one that is nested in the grant. These are the edges from holds to waiters that a
// deadlockSearch follows. Each function takes the name whose scan relies on its result, and has
// that name rescanned if the keeper is granted.

// keeperOf returns a keeper of a grant, or nil if the grant will be released.
func (d *deadlockSearch) keeperOf(g *grant, name string) *waiter {
	by := g.holder()
	if w := d.blockedWaitOf(&by, name); w != nil {
		return w
	}
	return d.nestedKeeper(g.ref(), name)
}

// blockedWaitOf returns one of a holder's blocked waiters, or nil.
func (d *deadlockSearch) blockedWaitOf(h *holder, name string) (blocked *waiter) {
	if !h.canWait() {
		return nil
	}
	if d.asked.holder == *h && d.isBlocked(d.asked, name) {
		return d.asked
	}
	d.s.waitsOf(h, func(w *waiter) bool {
		d.s.visitsLeft--
		if d.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && d.s.visitsLeft > 0
	})
	return blocked
}

// nestedKeeper returns a keeper that is nested in the grant, or nil.
func (d *deadlockSearch) nestedKeeper(ref api.GrantRef, name string) (blocked *waiter) {
	if slices.Contains(d.asked.within, ref) && d.isBlocked(d.asked, name) {
		return d.asked
	}
	d.s.waitsWithin(ref, func(w *waiter) bool {
		d.s.visitsLeft--
		if d.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && d.s.visitsLeft > 0
	})
	return blocked
}

// isBlocked reports whether the search has not granted a waiter so far. Until the search is
// complete, asking also makes the waiter part of it.
func (d *deadlockSearch) isBlocked(w *waiter, name string) bool {
	if w == d.asked && d.assumeReleased {
		return false
	}
	if d.known {
		state := d.waiters[w]
		return state != nil && state.granted == 0
	}
	state := d.stateOf(w)
	if state.granted == 0 {
		state.block(name)
	}
	return state.granted == 0
}
