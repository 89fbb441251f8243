package fsm

import (
	"iter"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A lockTable holds the locks, by name. A lock is dormant if it has no holders and all its waiters
// are skipped or stopped at gates. Dormant locks have a tree of their own, so that one lookup shows
// whether any name below a prefix is still in use, however many requests wait behind that prefix.
//
// A lock becomes active immediately. It becomes dormant, as an idle one is deleted, by a wakeup.
type lockTable struct {
	active, dormant ordered.Tree[*lock]
}

func newLockTable() lockTable {
	less := func(a, b *lock) bool { return a.name < b.name }
	return lockTable{ordered.New(less), ordered.New(less)}
}

func (t *lockTable) clone() lockTable {
	return lockTable{ordered.Clone(t.active), ordered.Clone(t.dormant)}
}

func (t *lockTable) len() int { return t.active.Len() + t.dormant.Len() }

// treeOf returns the tree in which a lock belongs.
func (t *lockTable) treeOf(l *lock) ordered.Tree[*lock] {
	if l.dormant {
		return t.dormant
	}
	return t.active
}

// get returns a name's lock, or nil.
func (t *lockTable) get(name string) *lock {
	probe := &lock{name: name}
	l, found := t.active.Get(probe)
	if !found {
		l, _ = t.dormant.Get(probe)
	}
	return l
}

// from visits the locks in name order, starting at first.
func (t *lockTable) from(first string) iter.Seq[*lock] {
	return func(yield func(*lock) bool) {
		last, more := &lock{name: first}, true
		visit := func(l *lock) bool {
			more = yield(l)
			return more
		}
		ordered.AscendFrom(t.active, last, func(l *lock) bool {
			ordered.AscendRange(t.dormant, last, l, visit)
			last = l
			return more && visit(l)
		})
		if more {
			ordered.AscendFrom(t.dormant, last, yield)
		}
	}
}

// firstActiveBelow returns the first active lock below a prefix, or nil.
func (t *lockTable) firstActiveBelow(prefix string) *lock {
	for l := range from(t.active, &lock{name: prefix + "\x00"}) {
		if api.IsBelow(l.name, prefix) {
			return l
		}
		break
	}
	return nil
}

// settle makes a lock dormant if it has no holders and no waiter in line. It reports whether the
// lock is dormant.
func (s *State) settle(l *lock) bool {
	if !l.dormant && l.holds == 0 && s.firstInLine(l) == nil {
		s.setDormant(s.ownLock(l), true)
		return true
	}
	return l.dormant
}

// setDormant moves a lock of the current era to the other tree.
func (s *State) setDormant(l *lock, dormant bool) {
	s.steps += changeSteps
	s.locks.treeOf(l).Delete(l)
	l.dormant = dormant
	s.putLock(l)
}
