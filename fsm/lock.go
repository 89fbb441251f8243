package fsm

import (
	"cmp"
	"slices"
	"strings"
)

// A lock is a name in use. The first acquire of an idle name creates it, and it is deleted
// when nobody holds it or waits for it. Its waiters are in State.queues.
type lock struct {
	era   uint64
	name  string
	limit Permits // of a semaphore: the smallest of its holds' limits; else 0
	kind  Kind
	shown bool // its holders and waiters have keys below NAME/, see placeholder
	named bool // its name is a key, made by ShowHeld

	// Derived.
	tally
	holders holders
	// limits is nil if all holds have the same limit; replaced, never changed. Few locks have
	// any, and a pointer keeps all locks in a smaller size class than a slice would.
	limits *[]limitUse
}

// A tally counts what a lock has.
type tally struct {
	mode    Mode    // of the holds of a lock; 0 if it has none
	holds   uint32  // one for each owner; of a semaphore one for each grant
	grants  uint32  // more than holds after a re-entry
	waiting uint32  // length of the queue
	taken   Permits // held permits of a semaphore
}

// A limitUse is how many holds of a semaphore have a limit.
type limitUse struct {
	limit Permits
	holds uint32
}

// limitUses returns the limits of the holds, the smallest first; nil if they are all the same.
func (l *lock) limitUses() []limitUse {
	if l.limits == nil {
		return nil
	}
	return *l.limits
}

// fits tells whether another hold is compatible with the existing ones (I1).
//
// Whoever takes permits says how many there are. Not all say the same while a new version of a program takes the place of an old one, or after an operator has
// changed a setting. Nobody may find that more are held than he has said, so the smallest limit counts as long as its holder has permits.
func (l *lock) fits(mode Mode, permits, limit Permits) bool {
	switch {
	case l.kind == KindSemaphore && l.holds == 0:
		return permits <= limit
	case l.kind == KindSemaphore:
		uses := l.limitUses()
		same := func(u limitUse) bool { return u.limit == limit }
		if len(uses) == LimitsMax && !slices.ContainsFunc(uses, same) {
			return false
		}
		limit = min(limit, l.limit)
		//fault:excess-permits true
		return uint64(l.taken)+uint64(permits) <= uint64(limit)
	case mode == Shared:
		//fault:reader-joins-writer true
		return l.mode != Exclusive
	default:
		//fault:second-holder true
		return l.holds == 0
	}
}

// take counts a new hold, leave one that has ended.
func (l *lock) take(mode Mode, permits, limit Permits) {
	if l.kind == KindLock {
		l.mode = mode
	} else if l.holds == 0 {
		l.limit = limit
	} else if l.limits != nil || l.limit != limit {
		l.countLimit(limit, 1)
	}
	l.holds++
	l.taken += permits
}

func (l *lock) leave(permits, limit Permits) {
	if l.limits != nil {
		l.countLimit(limit, -1)
	}
	l.holds--
	l.taken -= permits
	if l.holds == 0 {
		l.mode = 0
	}
}

// countLimit notes that so many more holds have a limit.
func (l *lock) countLimit(limit Permits, more int) {
	uses := slices.Clone(l.limitUses()) // the old ones may be in a View
	if uses == nil {
		uses = []limitUse{{l.limit, l.holds}}
	}
	at, found := slices.BinarySearchFunc(uses, limit, func(u limitUse, limit Permits) int { return cmp.Compare(u.limit, limit) })
	if !found {
		uses = slices.Insert(uses, at, limitUse{limit: limit})
	}
	if uses[at].holds += uint32(more); uses[at].holds == 0 {
		uses = slices.Delete(uses, at, at+1)
	}
	if l.limit, l.limits = uses[0].limit, &uses; len(uses) == 1 {
		l.limits = nil
	}
}

// conflict returns the status if a want does not match the name's kind or, at LevelBasic, its limit.
func (l *lock) conflict(w *LockSpec, level Level) Result {
	switch {
	case l.isIdle():
		return Result{}
	case l.kind != w.Kind:
		return Result{Status: StatusKindConflict}
	case l.limit != w.Limit && level == LevelBasic:
		return Result{Status: StatusLimitConflict, Value: uint64(l.limit)}
	}
	return Result{}
}

// isIdle reports whether nobody holds a name or waits for it. It is deleted at the end of the command, or by one of the next entries if this one has
// cost enough.
func (l *lock) isIdle() bool { return l.holds == 0 && l.waiting == 0 }

// useLock returns the lock of a name, to be changed, and creates it if the name is idle.
func (s *State) useLock(w *LockSpec) *lock {
	if l := s.lock(w.Name); l != nil {
		if l = s.ownLock(l); l.isIdle() && l.kind != w.Kind {
			l.kind, l.limit, l.shown = w.Kind, w.Limit, false
		}
		return l
	}
	l := s.spareLocks.take()
	*l = lock{era: s.era, name: strings.Clone(w.Name), kind: w.Kind, limit: w.Limit}
	s.putLock(l)
	return l
}

// deleteLock deletes an idle name.
func (s *State) deleteLock(l *lock) {
	if l.named {
		s.space.Remove(l.name, (*places)(s).Next())
	}
	s.locks.Delete(l)
	s.found = found{name: l.name}
	if l.era == s.era {
		s.spareLocks.put(l)
	}
}
