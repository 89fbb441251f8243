package fsm

import "github.com/lockd-io/lockd/fsm/api"

// api/availability.go tells readers whether a name is taken. This file adds what only the state
// knows.

// listFirstInLine replaces the last of a truncated list of waiters with the first in line, if none
// of them is in line. Otherwise the name would appear to be available.
func (v *View) listFirstInLine(l *lock, shown *api.LockView) {
	if n := len(shown.Waiters); n == 0 || n == int(l.waiting) || shown.FirstInLine() != nil {
		return
	}
	yielding := 0
	for e := range from(v.lines, firstOf(l.name)) {
		if e.spec.Name != l.name {
			return
		}
		if yielding == yieldingMax || !v.yields(l, e) {
			shown.Waiters[len(shown.Waiters)-1] = v.showWaiter(e, l.waiting, new(session))
			return
		}
		yielding++
	}
}

// A Delay says what a waiter waits for.
type Delay struct {
	Waiter api.WaiterView
	// Holder is the first of the holders that leave no room for it. If that is nil, the waiter is
	// disconnected, or needs other names too.
	Holder *api.HolderView
	// Patient means that the request is like a campaign in an election: it is for this one mutex,
	// has no timeout, is not a job's run or a manual hold, and keeps no other lock held
	// (Command.Within, Command.Detect).
	Patient bool
}

// FirstDelay explains the first wait in a name's queue. It returns false if there is none.
func (b BriefView) FirstDelay(name string) (Delay, bool) {
	e, found := firstFrom(b.of.queues, firstOf(name))
	if !found || e.spec.Name != name {
		return Delay{}, false
	}
	d := Delay{Waiter: b.of.showWaiter(e, 1, new(session))}
	w := e.waiter
	d.Patient = len(w.specs) == 1 && e.spec.Kind == api.KindLock && e.spec.Mode == api.Exclusive &&
		w.deadline == 0 && !w.run.IsScheduled() && w.manual == nil && len(w.within) == 0 && !w.detect
	if l := b.of.lock(name); l.holds > 0 && !l.fits(e.spec.Mode, e.spec.Permits, e.spec.Limit) {
		d.Holder = &b.of.holders(l, 1, briefGrants, new(session))[0]
	}
	return d, true
}
