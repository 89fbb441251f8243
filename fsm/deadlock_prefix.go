package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A prefix lock makes a waiter depend on other names than its own: on the prefixes above it while
// it is stopped at a gate and, if it wants a prefix, on the names below. The search counts only
// the holds and waiters there that are certain to come first. It can therefore miss a deadlock that
// depends on the order in which nested gates open.

// An obstacle is a hold or a waiter of another name that must end before a waiter gets its name.
type obstacle struct {
	hold  *grant      // or nil
	entry *queueEntry // if hold is nil
}

// mayObstruct reports whether a hold of a name can be an obstacle to any request, including a new
// one for specs.
func (s *State) mayObstruct(name string, specs []api.LockSpec) bool {
	if slices.ContainsFunc(specs, func(w api.LockSpec) bool { return w.Covers(name) }) {
		return true
	}
	if s.prefixes == 0 {
		return false
	}
	for prefix := range api.Prefixes(name) {
		if s.prefixLock(prefix) != nil {
			return true
		}
	}
	return s.prefixLock(name) != nil
}

// gate returns the result of find, whose steps it charges to the search's budget.
func (f *deadlockSearch) gate(find func() string) string {
	before := f.s.steps
	gate := find()
	f.s.visitsLeft -= f.s.steps - before
	f.s.steps = before
	return gate
}

func (f *deadlockSearch) gateOf(w *waiter, name string) string {
	return f.gate(func() string { return f.s.gateOf(&w.request, name) })
}

// obstaclesAbove visits the obstacles at the gates that a waiter for a name has yet to pass, until
// visit returns false. It reports whether it has visited all.
func (f *deadlockSearch) obstaclesAbove(w *waiter, name string, visit func(obstacle) bool) (all bool) {
	first := f.gateOf(w, name)
	for gate := first; gate != ""; gate = f.gate(func() string { return f.s.nextGate(&w.request, name, gate) }) {
		l := f.s.lock(gate)
		if l == nil || l.kind != api.KindPrefix {
			continue
		}
		precedes := func(o *waiter) bool {
			at := f.gateOf(o, gate)
			// If its own holder gets an inner prefix first, the waiter passes that gate.
			return o.before(&w.request) && (at == "" || at == first) && (gate == first || o.holder != w.holder)
		}
		if !f.obstaclesOf(l, precedes, visit) {
			return false
		}
	}
	return true
}

// obstaclesBelow is like obstaclesAbove for the names below a prefix. Other kinds have none.
func (f *deadlockSearch) obstaclesBelow(w *waiter, spec *api.LockSpec, visit func(obstacle) bool) (all bool) {
	if spec.Kind != api.KindPrefix {
		return true
	}
	own := f.gateOf(w, spec.Name)
	for l := range f.s.locks.from(spec.Name + "\x00") {
		if !spec.Covers(l.name) {
			break
		}
		precedes := func(o *waiter) bool {
			if w.isFreeze() {
				return false // o might be held back
			}
			at := f.gateOf(o, l.name)
			return at == "" || api.IsBelow(at, spec.Name) || o.before(&w.request) && (at == spec.Name || at == own)
		}
		if !f.obstaclesOf(l, precedes, visit) {
			return false
		}
	}
	return true
}

// obstaclesOf visits a lock's holds, and its waiters for which precedes is true.
func (f *deadlockSearch) obstaclesOf(l *lock, precedes func(*waiter) bool, visit func(obstacle) bool) (all bool) {
	all = true
	l.holders.each(nil, func(g *grant) bool {
		f.s.visitsLeft--
		all = f.s.visitsLeft > 0 && visit(obstacle{hold: g})
		return all
	})
	f.s.walkQueue(new(queueProbe), l.name, func(e *queueEntry) bool {
		f.s.visitsLeft--
		all = all && f.s.visitsLeft > 0 && (f.s.isTransient(e.waiter) || !precedes(e.waiter) || visit(obstacle{entry: e}))
		return all
	})
	return all
}

// keeper returns the blocked waiter that keeps an obstacle in place, or nil. name is rescanned when
// that waiter is granted.
func (f *deadlockSearch) keeper(o obstacle, name string) *waiter {
	if g := o.hold; g != nil {
		if w := f.waitsForHolder(g, name); w != nil {
			return w
		}
		return f.waitsForNested(g.ref(), name)
	}
	switch w := o.entry.waiter; {
	case f.isBlocked(w, name):
		return w
	case w.need > 0:
		return nil // it might get another name
	default:
		return f.waitsFor(&w.holder, name)
	}
}

// endsFor returns a visitor that reports whether an obstacle to a name ends.
func (f *deadlockSearch) endsFor(name string) func(obstacle) bool {
	return func(o obstacle) bool { return f.keeper(o, name) == nil }
}

// link describes how an obstacle blocks a waiter.
func (o obstacle) link(c *content, w *waiter, mode api.Mode) api.Link {
	l := api.Link{Mode: mode, Waiter: c.party(w.holder)}
	if g := o.hold; g != nil {
		l.Name = g.name
		l.Blocker = c.party(g.holder())
		l.Has = g.mode
		l.Since = g.since
		return l
	}
	spec, ahead := o.entry.spec, o.entry.waiter
	l.Name = spec.Name
	l.Blocker = c.party(ahead.holder)
	l.Has = spec.Mode
	l.Since = ahead.since
	l.Waits = true
	return l
}
