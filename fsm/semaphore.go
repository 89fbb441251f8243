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
//     semaphore_yield.go says when a waiter with a lower limit begins to block the queue.
//
// lock_kind.go has the rules for a name that is used both as a semaphore and as a lock.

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
