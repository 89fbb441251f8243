package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A semaphore is a name that is acquired in the mode api.Counted. Each request states its weight
// (LockSpec.Permits) and the semaphore's limit.
//
//   - The weight must be from 1 to the limit: api.LockSpec.Validate checks that.
//   - A request gets all of its permits or none, once they are free: see fitsPermits.
//   - A heavy request cannot starve. Suppose two of three permits are held, s1 waits for two, and
//     s2 asks for one. That one is free, but s2 queues behind s1: see State.overtakes.
//   - It is not reentrant. Each acquire is a hold of its own, with its own permits and token.
//   - Clients can state different limits, during a rollout or after a change of configuration. No
//     holder's limit may be exceeded, so the lowest one applies while its holder has permits.
//     content.yields says when a waiter with a lower limit begins to block the queue.
//
// lock.go has the rules for a name that is used both as a semaphore and as a lock.

// fitsPermits reports whether this many permits are free, for a request that states this limit
// (I1).
func (l *lock) fitsPermits(permits, limit api.Permits) bool {
	if l.holds == 0 {
		return permits <= limit
	}
	if l.mode != 0 || !l.canCountLimit(limit) {
		return false
	}
	//fault:excess-permits true
	return uint64(l.taken)+uint64(permits) <= uint64(min(limit, l.limit))
}

// takePermits counts a new hold's permits, before l.holds includes that hold.
func (l *lock) takePermits(permits, limit api.Permits) {
	if l.taken == 0 {
		l.limit = limit
	} else if l.limits != nil || l.limit != limit {
		l.countLimit(limit, 1)
	}
	l.taken += permits
}

// returnPermits undoes takePermits.
func (l *lock) returnPermits(permits, limit api.Permits) {
	if l.limits != nil {
		l.countLimit(limit, -1)
	}
	l.taken -= permits
}

// A limitUse counts a semaphore's holds that state the same limit.
type limitUse struct {
	limit api.Permits
	holds uint32
}

// limitUses returns the holds' limits in ascending order, or nil if they are all the same.
func (l *lock) limitUses() []limitUse {
	if l.limits == nil {
		return nil
	}
	return *l.limits
}

// canCountLimit reports whether another hold with this limit stays within LimitsMax.
func (l *lock) canCountLimit(limit api.Permits) bool {
	uses := l.limitUses()
	return len(uses) != LimitsMax || slices.ContainsFunc(uses, func(u limitUse) bool { return u.limit == limit })
}

// onlyLimits returns the limits that canCountLimit accepts, or nil if it accepts any.
func (l *lock) onlyLimits() (limits []api.Permits) {
	if uses := l.limitUses(); len(uses) == LimitsMax {
		for _, u := range uses {
			limits = append(limits, u.limit)
		}
	}
	return limits
}

// countLimit adds more to the number of holds with this limit.
func (l *lock) countLimit(limit api.Permits, more int) {
	uses := slices.Clone(l.limitUses()) // the old slice might be in a View
	if uses == nil {
		uses = []limitUse{{l.limit, l.holds}}
	}
	at, found := slices.BinarySearchFunc(uses, limit,
		func(u limitUse, limit api.Permits) int { return cmp.Compare(u.limit, limit) })
	if !found {
		uses = slices.Insert(uses, at, limitUse{limit: limit})
	}
	uses[at].holds += uint32(more)
	if uses[at].holds == 0 {
		uses = slices.Delete(uses, at, at+1)
	}
	l.limit, l.limits = uses[0].limit, &uses
	if len(uses) == 1 {
		l.limits = nil
	}
}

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
