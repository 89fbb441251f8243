package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A lock is a name in use. The first acquire creates it, and it is deleted when it has no holders
// or waiters. Its waiters are in State.queues.
type lock struct {
	era   uint64
	name  string
	limit api.Permits // of a semaphore: the lowest limit of its holds; otherwise 0
	kind  api.Kind    // see lock_kind.go
	shown bool        // its holders and waiters have etcd keys under NAME/: see placeholder
	named bool        // its name exists as an etcd key, created by ShowHeld
	// dormant says in which tree of the lockTable it is.
	dormant bool

	// Derived.
	tally
	holders holders
	// limits is nil if all holds have the same limit. It is replaced, never modified. Few locks
	// have it, and a pointer keeps lock in a smaller size class than a slice would.
	limits *[]limitUse
}

// A tally counts a lock's holders and waiters.
type tally struct {
	mode    api.Mode    // of the holds that are not permits; 0 if there are none
	holds   uint32      // one per owner; for a semaphore, one per grant
	grants  uint32      // more than holds after a re-entry
	cached  uint32      // holds whose grant is cached
	waiting uint32      // length of the queue
	taken   api.Permits // held permits of a semaphore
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

// fits reports whether another hold is compatible with the existing ones (I1).
//
// Each client states a semaphore's limit when it acquires. Clients can disagree during a rollout or
// after a configuration change. No holder's stated limit may be exceeded, so the lowest one applies
// for as long as its holder has permits.
func (l *lock) fits(mode api.Mode, permits, limit api.Permits) bool {
	switch {
	case mode == api.Counted && l.holds == 0:
		return permits <= limit
	case mode == api.Counted && l.mode != 0, mode != api.Counted && l.taken > 0:
		return false
	case mode == api.Counted:
		uses := l.limitUses()
		same := func(u limitUse) bool { return u.limit == limit }
		if len(uses) == LimitsMax && !slices.ContainsFunc(uses, same) {
			return false
		}
		limit = min(limit, l.limit)
		//fault:excess-permits true
		return uint64(l.taken)+uint64(permits) <= uint64(limit)
	case mode == api.Shared:
		//fault:reader-joins-writer true
		return l.mode != api.Exclusive
	default:
		//fault:second-holder true
		return l.holds == 0
	}
}

// take counts a new hold, and leave an ended one.
func (l *lock) take(mode api.Mode, permits, limit api.Permits) {
	if mode != api.Counted {
		l.mode = mode
	} else if l.taken == 0 {
		l.limit = limit
	} else if l.limits != nil || l.limit != limit {
		l.countLimit(limit, 1)
	}
	l.holds++
	l.taken += permits
}

func (l *lock) leave(permits, limit api.Permits) {
	if l.limits != nil {
		l.countLimit(limit, -1)
	}
	l.holds--
	l.taken -= permits
	if l.holds == 0 || permits == 0 && l.taken > 0 { // a host can leave a guest's permits behind
		l.mode = 0
	}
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

// isIdle reports whether a name has no holders or waiters. It is then deleted at the end of the
// command, or by a later entry if the budget is spent.
func (l *lock) isIdle() bool { return l.holds == 0 && l.waiting == 0 }

// useLock returns a name's active lock for modification, creating it if the name is idle.
func (s *State) useLock(spec *api.LockSpec) *lock {
	if l := s.lock(spec.Name); l != nil {
		l = s.ownLock(l)
		if l.isIdle() && l.kind != spec.Kind {
			s.countPrefix(l, -1) // hook
			l.kind = spec.Kind
			l.limit = spec.Limit
			l.shown = false
			s.countPrefix(l, 1) // hook
		}
		l.adoptKind(spec) // hook
		if l.dormant {
			s.setDormant(l, false) // hook
		}
		return l
	}
	l := s.spareLocks.take()
	*l = lock{era: s.era, name: strings.Clone(spec.Name), kind: spec.Kind, limit: spec.Limit}
	s.putLock(l)
	s.countPrefix(l, 1) // hook
	return l
}

// deleteLock deletes an idle name.
func (s *State) deleteLock(l *lock) {
	if l.named {
		s.space.Remove(l.name, (*etcdLocks)(s).Next()) // hook
	}
	s.locks.treeOf(l).Delete(l)
	s.countPrefix(l, -1) // hook
	s.found = found{name: l.name}
	if l.era == s.era {
		s.spareLocks.put(l)
	}
}
