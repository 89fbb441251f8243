package fsm

import "github.com/lockd-io/lockd/fsm/api"

// overlapsListed is how many holders and waiters LockView.Overlaps lists for each lock.
const overlapsListed = 1

// prefixesAbove returns the prefix locks that a name is below, outermost first.
func (v *View) prefixesAbove(name string) (all []api.LockView) {
	if v.prefixes == 0 {
		return nil
	}
	for prefix := range api.Prefixes(name) {
		if l := v.locks.get(prefix); l != nil && l.kind == api.KindPrefix && !l.isIdle() {
			all = append(all, v.showLock(l, overlapsListed, briefGrants))
		}
	}
	return all
}

// overlaps returns LockView.Overlaps for a name of this kind.
func (v *View) overlaps(name string, kind api.Kind) []api.LockView {
	all := v.prefixesAbove(name)
	if kind == api.KindPrefix || kind == 0 && !v.externalStore && api.ValidPrefix(name) {
		if l := v.locks.firstActiveBelow(name); l != nil && !l.isIdle() {
			all = append(all, v.showLock(l, overlapsListed, briefGrants))
		}
	}
	return all
}

// firstObstacle returns a hold or a waiter of another name that blocks a waiter's name.
func (v *View) firstObstacle(w *waiter, spec *api.LockSpec) (o obstacle, found bool) {
	var l *lock
	if gate, _ := v.stoppedAt(spec.Name, w.turn); gate != "" {
		l = v.locks.get(gate)
	} else if spec.Kind == api.KindPrefix {
		l = v.locks.firstActiveBelow(spec.Name)
	}
	if l == nil {
		return o, false
	}
	l.holders.each(nil, func(g *grant) bool { o.hold = g; return false })
	if o.hold == nil {
		o.entry = v.headOfLine(l.name)
	}
	return o, o != obstacle{}
}

// headOfLine is State.firstInLine for a View.
func (v *View) headOfLine(name string) *queueEntry {
	for e := range from(v.lines, firstOf(name)) {
		if e.spec.Name == name {
			return e
		}
		break
	}
	return nil
}
