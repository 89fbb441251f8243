package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// A waiter that is stopped at a prefix's gate can be overtaken (prefix_gate.go), but etcd clients
// go by the order of their keys (etcd_placeholder.go). This file keeps I11 where the two meet.

// HoldBack precedes Enter for a key that will stop at a gate. Its client considers itself the
// holder once no earlier key exists, and the prefix's holder can overtake it with a later key. So
// the waiter gets a placeholder ahead of its own key, which lasts as long as the wait.
func (p *etcdLocks) HoldBack(name, key string) {
	s, at := (*State)(p), p.Next()
	t := &placeholder{name: name, holder: holder{api.ReservedSession, holderKey, key}, turn: turnLast}
	t.key = keyspace.PlaceholderKey(name, 'p', uint64(at))
	s.placeholders.ReplaceOrInsert(t)
	s.space.AddPlaceholder(t.key, "a prefix lock", at)
}

// numberPlaceholder gives the placeholder from HoldBack, if there is one, its waiter's turn.
func (s *State) numberPlaceholder(name string, h holder, turn api.WaiterID) {
	if t, had := s.placeholders.Delete(&placeholder{name: name, holder: h, turn: turnLast}); had {
		t.name = s.lock(name).name // the old strings alias the entry
		t.owner = h.owner
		t.turn = turn
		s.placeholders.ReplaceOrInsert(t)
	}
}

// hasGatePlaceholder reports whether a waiter has a placeholder from HoldBack.
func (s *State) hasGatePlaceholder(w *waiter) bool {
	name := w.specs[0].Name
	return w.isEtcdKey() && w.owner != name &&
		s.placeholders.Has(&placeholder{name: name, holder: w.holder, turn: w.turn})
}

// isEtcdKeyPast reports whether an etcd key behind an entry might have passed a gate. It can have
// while the prefix's waiter was disconnected.
func (s *State) isEtcdKeyPast(gate string, ahead *queueEntry) bool {
	name, visits := ahead.spec.Name, 0
	for e := range from(s.queues, ahead) {
		if e.spec.Name != name {
			break
		}
		s.steps++
		visits++
		if visits > sendBackVisitsMax {
			return true
		}
		if e.waiter.isEtcdKey() { // keys pass gates in order, so the first one decides
			at := s.gateOf(&e.waiter.request, name)
			return at == "" || api.IsBelow(at, gate)
		}
	}
	return false
}

// isBoundByEtcd reports whether an entry might be, or precede, an etcd key that cannot wait at a
// gate, because it has no placeholder from etcdLocks.HoldBack.
func (s *State) isBoundByEtcd(ahead *queueEntry) bool {
	if !s.lock(ahead.spec.Name).shown {
		return false
	}
	left := sendBackVisitsMax / len(ahead.waiter.entries)
	for e := range from(s.queues, ahead) {
		if e.spec.Name != ahead.spec.Name {
			break
		}
		s.steps++
		left--
		if left < 0 || e.waiter.isEtcdKey() && !s.hasGatePlaceholder(e.waiter) {
			return true
		}
	}
	return false
}
