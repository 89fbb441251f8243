package fsm

import (
	"iter"
	"slices"
	"strings"
)

// A prefix lock (KindPrefix) is an exclusive lock on a name such as "deploy/" that also excludes
// every longer name that begins with it: the names below it. Holds, queues and deadlines work as
// for any lock. Two more rules keep it apart from the names below (I15):
//
//   - A request for a name below a prefix stops at the prefix's gate while the prefix is held, or
//     an earlier request waits for it: see gate.go.
//   - A prefix is granted only when no name below it is held, and no waiter below it has passed its
//     gate or is due to.
//
// Both rules follow arrival order. If s1 holds deploy/a, s2 waits for deploy/, and s3 requests the
// idle name deploy/b, then s3 waits for s2. Otherwise a stream of deployments could starve s2.
//
// Neither rule visits the names below a prefix, of which there can be millions: see lockTable.
// While State.prefixes is 0, neither is evaluated.

// prefixSeparators are the characters that can end a prefix. Redis keys conventionally use colons.
const prefixSeparators = "/:"

// ValidPrefix reports whether a prefix lock can have this name: a valid name that ends with a slash
// or a colon, and contains at most PrefixDepthMax of them.
func ValidPrefix(name string) bool {
	for prefix := range prefixesOf(name + "-") {
		if prefix == name {
			return ValidName(name)
		}
	}
	return false
}

// IsBelow reports whether a prefix lock on prefix excludes a different name.
func IsBelow(name, prefix string) bool {
	return len(name) > len(prefix) && strings.HasPrefix(name, prefix)
}

// Prefixes yields the valid prefixes that a name is below, outermost first.
func Prefixes(name string) iter.Seq[string] { return prefixesOf(name) }

func prefixesOf(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		end := 0
		for range PrefixDepthMax {
			at := strings.IndexAny(name[end:], prefixSeparators)
			end += at + 1
			if at < 0 || end == len(name) || !yield(name[:end]) {
				return
			}
		}
	}
}

func isPrefix(w LockSpec) bool { return w.Kind == KindPrefix }

// covers reports whether w is a prefix that a name is below.
func (w *LockSpec) covers(name string) bool { return w.Kind == KindPrefix && IsBelow(name, w.Name) }

// validatePrefix checks a prefix among the specs of an acquire. A request for both a prefix and a
// name below it would wait for itself.
func (w *LockSpec) validatePrefix(all []LockSpec) Result {
	switch {
	case w.Mode != Exclusive || w.Permits != 0 || w.Limit != 0:
		return Result{Status: StatusInvalid}
	case !ValidPrefix(w.Name), slices.ContainsFunc(all, func(o LockSpec) bool { return w.covers(o.Name) }):
		return invalid(LimitPrefix)
	}
	return Result{}
}

// prefixLock returns the prefix lock with this name, or nil.
func (s *State) prefixLock(prefix string) *lock {
	s.steps++
	if l := s.lock(prefix); l != nil && l.kind == KindPrefix {
		return l
	}
	return nil
}

// countPrefix adds change to State.prefixes if l is a prefix lock.
func (s *State) countPrefix(l *lock, change int) {
	if l.kind == KindPrefix {
		s.prefixes += change
	}
}

// clearsPrefixes reports whether both rules admit a request to one name.
func (s *State) clearsPrefixes(r *request, w *LockSpec) bool {
	return s.prefixes == 0 && w.Kind != KindPrefix || s.isUnobstructed(r, w)
}

func (s *State) isUnobstructed(r *request, w *LockSpec) bool {
	return s.gateOf(r, w.Name) == "" && (w.Kind != KindPrefix || s.isClearBelow(w.Name, r.turn))
}

// isClearBelow reports whether nothing below a prefix precedes the request with this turn.
func (s *State) isClearBelow(prefix string, turn WaiterID) bool {
	s.steps += 3
	//fault:prefix-ignores-holders false
	if s.locks.firstActiveBelow(prefix) != nil {
		return false
	}
	if first, found := s.firstStop(prefix); found && first.turn < turn {
		return false
	}
	for inner := range from(s.stops, stop{prefix: prefix, turn: turnLast}) {
		return !IsBelow(inner.prefix, prefix)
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
	for prefix := range prefixesOf(name) {
		if l := s.prefixLock(prefix); l != nil && s.firstInLine(l) != nil {
			innermost = l.name
		}
	}
	if innermost != "" {
		s.wakeQueue(innermost)
	}
}
