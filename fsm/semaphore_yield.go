package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A semaphore's waiter with a lower limit than the holders' can be granted only once the semaphore
// has drained to that limit (I1). Under constant demand, every rule that serves it must therefore
// leave permits idle at some point, and can only choose when.
//
// Suppose a rollout raises the limit from 2 to 6, six permits are held, and one old client waits.
// If it blocked the queue immediately, five holders would leave and none would be replaced. So it
// yields for a while: later requests go first. It might find a lull, or be ended by the rollout,
// and other old clients join it and share one drain. Then it blocks the queue, so it cannot starve.
//
// A waiter yields only if draining would idle more than half of the permits, and only if it wants
// no other name, which it would block for longer. The end of yielding makes nothing grantable, so
// it needs no timer.

// yields reports whether a waiter lets later requests for a semaphore go first.
func (c *content) yields(l *lock, e *queueEntry) bool {
	if l.taken == 0 || e.spec.Mode != api.Counted || e.spec.Limit > l.limit/2 {
		return false
	}
	w, patience := e.waiter, YieldMax
	if w.deadline > 0 {
		patience = min(patience, w.deadline.Sub(w.since)/2) // the other half is for the drain
	}
	return len(w.specs) == 1 && c.now < w.since.Add(patience) && !l.fits(api.Counted, e.spec.Permits, e.spec.Limit)
}
