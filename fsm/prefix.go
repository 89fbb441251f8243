package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A prefix lock (KindPrefix) is an exclusive lock on a name such as "deploy/" that also excludes
// every longer name that begins with it: the names below it. Holds, queues and deadlines work as
// for any lock. Two more rules keep it apart from the names below (I15):
//
//   - A request for a name below a prefix stops at the prefix's gate while the prefix is held, or
//     an earlier request waits for it: see prefix_gate.go.
//   - A prefix is granted only when no name below it is held, and no waiter below it has passed its
//     gate or is due to.
//
// Both rules follow arrival order. If s1 holds deploy/a, s2 waits for deploy/, and s3 requests the
// idle name deploy/b, then s3 waits for s2. Otherwise a stream of deployments could starve s2. Only
// a manual hold goes ahead of earlier requests: see prefix_freeze.go.
//
// Neither rule visits the names below a prefix, of which there can be millions: see lockTable.
// While State.prefixes is 0, neither is evaluated.

// prefixLock returns the prefix lock with this name, or nil.
func (s *State) prefixLock(prefix string) *lock {
	s.steps++
	if l := s.lock(prefix); l != nil && l.kind == api.KindPrefix {
		return l
	}
	return nil
}

// countPrefix adds change to State.prefixes if l is a prefix lock.
func (s *State) countPrefix(l *lock, change int) {
	if l.kind == api.KindPrefix {
		s.prefixes += change
	}
}

// clearsPrefixes reports whether both rules admit a request to one name.
func (s *State) clearsPrefixes(r *request, spec *api.LockSpec) bool {
	return s.prefixes == 0 && spec.Kind != api.KindPrefix || s.isUnobstructed(r, spec)
}

func (s *State) isUnobstructed(r *request, spec *api.LockSpec) bool {
	return s.gateOf(r, spec.Name) == "" && (spec.Kind != api.KindPrefix || s.isClearBelow(spec.Name, r.turn))
}

// isClearBelow reports whether nothing below a prefix precedes the request with this turn.
func (s *State) isClearBelow(prefix string, turn api.WaiterID) bool {
	s.steps += 3
	//fault:prefix-ignores-holders false
	if s.locks.firstActiveBelow(prefix) != nil {
		return false
	}
	if first, found := s.firstStop(prefix); found && first.turn < turn {
		return false
	}
	for inner := range from(s.stops, stop{prefix: prefix, turn: turnLast}) {
		return !api.IsBelow(inner.prefix, prefix)
	}
	return true
}

// reviewPrefixes follows a wakeup that has granted all it can in a name's queue.
func (s *State) reviewPrefixes(name string) {
	s.openGate(name)
	if l := s.lock(name); l != nil && !s.settle(l) {
		if l.holds > 0 {
			return
		}
		s.sendBack(l)
	}
	// The name blocks the prefixes above it at most by a waiter, which they might send back. Only
	// the innermost one with a waiter in line can be granted, since that waiter blocks the others.
	innermost := ""
	for prefix := range api.Prefixes(name) {
		if l := s.prefixLock(prefix); l != nil && s.firstInLine(l) != nil {
			innermost = l.name
		}
	}
	if innermost != "" {
		s.wakeQueue(innermost)
	}
}
