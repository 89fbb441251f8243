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

// staysAtGate reports whether a waiter is stopped at a gate for the whole of a walk. In the second
// walk, it passes if all obstacles there end.
func (d *deadlockSearch) staysAtGate(scan *queueScan, w *waiter) bool {
	if d.gateOf(w, scan.name) == "" {
		return false
	}
	return !scan.isSecond || d.anyObstacleAbove(w, scan.name, d.hasKeeper(scan.name))
}

// isBlockedBelow reports whether a waiter wants a prefix below which an obstacle stays in place.
func (d *deadlockSearch) isBlockedBelow(w *waiter, spec *api.LockSpec) bool {
	return d.anyObstacleBelow(w, spec, d.hasKeeper(spec.Name))
}

// mayObstruct reports whether a hold of a name can be an obstacle to any request, including a new
// one for specs.
func (s *State) mayObstruct(name string, specs []api.LockSpec) bool {
	if slices.ContainsFunc(specs, func(spec api.LockSpec) bool { return spec.Covers(name) }) {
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
func (d *deadlockSearch) gate(find func() string) string {
	before := d.s.steps
	gate := find()
	d.s.visitsLeft -= d.s.steps - before
	d.s.steps = before
	return gate
}

func (d *deadlockSearch) gateOf(w *waiter, name string) string {
	return d.gate(func() string { return d.s.gateOf(&w.request, name) })
}

// anyObstacleAbove reports whether an obstacle at the gates that a waiter for a name has yet to
// pass matches. It also reports true if the budget runs out.
func (d *deadlockSearch) anyObstacleAbove(w *waiter, name string, match func(obstacle) bool) bool {
	first := d.gateOf(w, name)
	for gate := first; gate != ""; gate = d.gate(func() string { return d.s.nextGate(&w.request, name, gate) }) {
		l := d.s.lock(gate)
		if l == nil || l.kind != api.KindPrefix {
			continue
		}
		precedes := func(o *waiter) bool {
			at := d.gateOf(o, gate)
			// If its own holder gets an inner prefix first, the waiter passes that gate.
			return o.before(&w.request) && (at == "" || at == first) && (gate == first || o.holder != w.holder)
		}
		if d.anyObstacleIn(l, precedes, match) {
			return true
		}
	}
	return false
}

// anyObstacleBelow is like anyObstacleAbove for the names below a prefix. Other kinds have none.
func (d *deadlockSearch) anyObstacleBelow(w *waiter, spec *api.LockSpec, match func(obstacle) bool) bool {
	if spec.Kind != api.KindPrefix {
		return false
	}
	own := d.gateOf(w, spec.Name)
	for l := range d.s.locks.from(spec.Name + "\x00") {
		if !spec.Covers(l.name) {
			break
		}
		precedes := func(o *waiter) bool {
			if w.isFreeze() {
				return false // o might be held back
			}
			at := d.gateOf(o, l.name)
			return at == "" || api.IsBelow(at, spec.Name) || o.before(&w.request) && (at == spec.Name || at == own)
		}
		if d.anyObstacleIn(l, precedes, match) {
			return true
		}
	}
	return false
}

// anyObstacleIn is like anyObstacleAbove for a lock's holds, and its waiters for which precedes is
// true.
func (d *deadlockSearch) anyObstacleIn(l *lock, precedes func(*waiter) bool, match func(obstacle) bool) (found bool) {
	l.holders.each(nil, func(g *grant) bool {
		d.s.visitsLeft--
		found = d.s.visitsLeft <= 0 || match(obstacle{hold: g})
		return !found
	})
	d.s.walkQueue(new(queueProbe), l.name, func(e *queueEntry) bool {
		d.s.visitsLeft--
		found = found || d.s.visitsLeft <= 0 ||
			!d.s.isEnding(e.waiter) && precedes(e.waiter) && match(obstacle{entry: e})
		return !found
	})
	return found
}

// keeper returns the blocked waiter that keeps an obstacle in place, or nil. name is rescanned when
// that waiter is granted.
func (d *deadlockSearch) keeper(o obstacle, name string) *waiter {
	if o.hold != nil {
		return d.keeperOf(o.hold, name)
	}
	switch w := o.entry.waiter; {
	case d.isBlocked(w, name):
		return w
	case w.need > 0:
		return nil // it might get another name
	default:
		return d.blockedWaitOf(&w.holder, name)
	}
}

// hasKeeper returns a function that reports whether an obstacle to a name stays in place.
func (d *deadlockSearch) hasKeeper(name string) func(obstacle) bool {
	return func(o obstacle) bool { return d.keeper(o, name) != nil }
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
