package fsm

import "github.com/lockd-io/lockd/fsm/api"

// Modes keep holders apart, and kinds do not. Permits exclude a name's exclusive and shared holds
// as those exclude each other (I1), and all three wait in one queue (I6). So a manual hold, which
// is exclusive, drains a semaphore as a writer drains readers, and then keeps its permits out.
//
// Using one name both as a lock and as a semaphore is usually a mistake, however. A new request is
// therefore refused if it cannot do without a name that is held as the other kind. A manual hold is
// no such mistake: it sets a name aside, whatever its use. It is never refused for its kind, and
// causes no such refusal. The same goes for any value hold, since a write can turn one into the
// other.
//
// Only requests that cannot even share a queue are always kept apart: see lock.conflict.

// isHeldAsOtherKind reports whether a spec asks for permits of a held lock, or the reverse.
func (l *lock) isHeldAsOtherKind(spec *api.LockSpec) bool {
	return l.holds > 0 && (l.taken > 0) != (spec.Mode == api.Counted) && l.valueHold() == nil
}

// conflict returns a rejection if a spec cannot join the name's queue. The keyspace's keys cannot
// stand for permits (I10), and an external store has one kind and one limit for each name.
func (l *lock) conflict(spec *api.LockSpec, externalStore bool) api.Result {
	switch {
	case l.isIdle():
		return api.Result{}
	case l.kind != spec.Kind && (externalStore || l.isInKeyspace()):
		return api.Result{Status: api.StatusKindConflict}
	case l.limit != spec.Limit && externalStore:
		return api.LimitConflict(l.limit)
	}
	return api.Result{}
}

// isInKeyspace reports whether a key in the keyspace holds the lock, or its queue is shown there.
func (l *lock) isInKeyspace() bool {
	return l.shown || l.holders.one != nil && l.holders.one.kind == holderKey
}

// checkQueues returns a rejection if a request cannot join the queue of one of its names.
func (s *State) checkQueues(specs []api.LockSpec) api.Result {
	for i := range specs {
		l := s.lock(specs[i].Name)
		if l == nil {
			continue
		}
		if refusal := l.conflict(&specs[i], s.externalStore); refusal.Status != 0 {
			refusal.Blame(i)
			return refusal
		}
	}
	return api.Result{}
}

// kindOf returns the kind of the name's holds and waits in a mode.
func (l *lock) kindOf(mode api.Mode) api.Kind {
	if l.kind == api.KindSemaphore && mode != api.Counted {
		return api.KindLock
	}
	return l.kind
}

// countPermits follows a spec's arrival in a queue, and uncountPermits its departure.
func (s *State) countPermits(l *lock, spec *api.LockSpec) {
	s.demands.add(l.name, demand{queued: int64(spec.Permits)})
	l.adoptKind(spec)
}

func (s *State) uncountPermits(l *lock, spec *api.LockSpec) {
	s.demands.add(l.name, demand{queued: -int64(spec.Permits)})
	s.updateKind(l)
}

// adoptKind makes a lock a semaphore if a spec asks for permits.
func (l *lock) adoptKind(spec *api.LockSpec) {
	if l.kind == api.KindLock && spec.Kind == api.KindSemaphore {
		l.kind, l.limit = spec.Kind, spec.Limit
	}
}

// updateKind follows the end of a hold or a wait. A name in use is a semaphore only while permits
// are held or awaited.
func (s *State) updateKind(l *lock) {
	if l.kind == api.KindSemaphore && !l.isIdle() && !s.usesPermits(l) {
		l.kind, l.limit = api.KindLock, 0
	}
}

func (s *State) usesPermits(l *lock) bool { return l.taken > 0 || s.demands[l.name].queued > 0 }
