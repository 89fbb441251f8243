package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A semaphore recalls listeners only until the free permits and the recalled holders' permits cover
// the waiters in line (I14). Otherwise one newcomer would empty a pool of jobs. No holder is
// matched with a waiter: every wakeup compares the sums, so more are recalled whenever the need
// grows.

// A demand sums up the permits of a semaphore's waiters, of those in line, and of its recalled
// holders.
type demand struct{ queued, awaited, recalled int64 }

// demands has the nonzero demands, by name.
type demands map[string]demand

func (all demands) add(name string, change demand) {
	if change == (demand{}) {
		return
	}
	d := all[name]
	d.queued += change.queued
	d.awaited += change.awaited
	d.recalled += change.recalled
	if d == (demand{}) {
		delete(all, name)
	} else {
		all[name] = d
	}
}

// lacksPermits reports whether a semaphore's waiters need more than its recalled holders have. The
// limit and the enclosing grants of a waiter count once it is first. One that yields counts too,
// because no wakeup marks the end of that.
func (s *State) lacksPermits(l *lock) bool {
	first, found := firstFrom(s.lines, firstOf(l.name))
	if !found || first.spec.Name != l.name {
		return false
	}
	if first.spec.Mode != api.Counted { // it needs them all
		return true
	}
	d := s.demands[l.name]
	s.steps += 1 + len(first.waiter.within)
	for _, ref := range first.waiter.within { // these stay held until it is served
		if g, held := s.grants.Get(&grant{session: ref.Session, id: ref.Grant, name: l.name}); held {
			d.recalled -= s.listenerOf(g).recalledPermits(g)
		}
	}
	if d.recalled <= 0 && !l.fits(api.Counted, first.spec.Permits, first.spec.Limit) {
		return true // permits might be free: see LimitsMax
	}
	//fault:semaphore-recalls-all true
	return int64(l.taken)-d.recalled+d.awaited > int64(min(l.limit, first.spec.Limit))
}

// recalledPermits returns the permits of a row of a listener's grant if it was recalled, or 0. The
// listener can be nil.
func (n *listener) recalledPermits(g *grant) int64 {
	if n == nil || !n.recalled {
		return 0
	}
	return int64(g.permits)
}

// wakeSemaphore follows a new hold that might have taken permits on which waiters had counted.
func (s *State) wakeSemaphore(l *lock) {
	//fault:semaphore-recalls-too-few false
	if l.kind == api.KindSemaphore && l.waiting > 0 {
		s.wakeListeners(l.name)
	}
}
