package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A lock is a name in use, as a mutex, a read-write lock or a semaphore. The first acquire creates
// it, and it is deleted when it has no holders or waiters. Its waiters are in State.queues.
type lock struct {
	era   uint64
	name  string
	limit api.Permits // of a semaphore: the lowest limit of its holds; otherwise 0
	kind  api.Kind    // see lock_kind.go
	shown bool        // its holders and waiters have keys in the keyspace: see placeholder
	named bool        // its name is a key in the keyspace: see ShowHeld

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
	waiting uint32      // length of the queue
	taken   api.Permits // held permits of a semaphore
}

// fits reports whether another hold is compatible with the existing ones (I1). This is the main
// difference between a mutex, a read-write lock and a semaphore.
func (l *lock) fits(mode api.Mode, permits, limit api.Permits) bool {
	switch mode {
	case api.Counted:
		return l.fitsPermits(permits, limit) // semaphore.go
	case api.Shared:
		return l.fitsReader() // rwlock.go
	default:
		return l.fitsExclusive() // mutex.go
	}
}

// take counts a new hold, and leave an ended one.
func (l *lock) take(mode api.Mode, permits, limit api.Permits) {
	if mode == api.Counted {
		l.takePermits(permits, limit)
	} else {
		l.mode = mode
	}
	l.holds++
}

func (l *lock) leave(permits, limit api.Permits) {
	l.returnPermits(permits, limit)
	l.holds--
	if l.holds == 0 || permits == 0 && l.taken > 0 { // a host can leave a guest's permits behind
		l.mode = 0
	}
}

// isIdle reports whether a name has no holders or waiters. It is then deleted at the end of the
// command, or by a later entry if the budget is spent.
func (l *lock) isIdle() bool { return l.holds == 0 && l.waiting == 0 }

// useLock returns a name's lock for modification, creating it if the name is idle.
func (s *State) useLock(spec *api.LockSpec) *lock {
	if l := s.lock(spec.Name); l != nil {
		l = s.ownLock(l)
		if l.isIdle() && l.kind != spec.Kind {
			l.kind = spec.Kind
			l.limit = spec.Limit
			l.shown = false
		}
		l.adoptKind(spec) // hook
		return l
	}
	l := s.spareLocks.take()
	*l = lock{era: s.era, name: strings.Clone(spec.Name), kind: spec.Kind, limit: spec.Limit}
	s.putLock(l)
	return l
}

// deleteLock deletes an idle name.
func (s *State) deleteLock(l *lock) {
	if l.named {
		s.space.Remove(l.name, (*keyspaceLocks)(s).Next()) // hook
	}
	s.locks.Delete(l)
	s.found = found{name: l.name}
	if l.era == s.era {
		s.spareLocks.put(l)
	}
}
