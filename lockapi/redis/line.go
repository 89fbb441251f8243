package redis

import (
	"container/list"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A process's waiters with equal specs form a line. Whatever blocks the first blocks the rest, so
// only the first is active: it asks Redis, polls, and is woken by releases. When it leaves, with or
// without a grant, the next becomes active and asks at once. Readers thus enter one after another.
//
// Invariant: the first of each line is active, and so is every waiter that mustAsk. A waiter stays
// active until it leaves. b.mu is held throughout this file.

// An ownerID identifies the acquires that can reenter each other's holds.
type ownerID struct {
	session *session
	owner   string
}

// queue starts waiting for a's names.
func (b *Backend) queue(a *acquire) {
	if first := b.firstInLine(a); first != nil {
		a.line = first.line
	} else {
		a.line = list.New()
	}
	b.arrivals++
	a.arrival = b.arrivals
	a.inLine = a.line.PushBack(a)
	a.active = make(chan struct{})
	id := ownerID{a.session, a.owner}
	for _, w := range a.wants {
		n := b.nameOf(w.Name)
		if n.waits == nil {
			n.waits = make(map[ownerID][]*acquire)
		}
		n.waits[id] = append(n.waits[id], a)
	}
	if a.line.Len() == 1 || b.mustAsk(a) {
		b.activate(a)
	}
	b.machine.Go(func() { b.wait(a) })
}

// unqueue removes a from its line, and activates the line's first waiter.
func (b *Backend) unqueue(a *acquire) {
	id := ownerID{a.session, a.owner}
	same := func(other *acquire) bool { return other == a }
	for _, w := range a.wants {
		n := b.names[w.Name]
		n.active = slices.DeleteFunc(n.active, same)
		n.waits[id] = slices.DeleteFunc(n.waits[id], same)
		if len(n.waits[id]) == 0 {
			delete(n.waits, id)
		}
		b.tidy(w.Name)
	}
	a.line.Remove(a.inLine)
	if first := a.line.Front(); first != nil {
		b.activate(first.Value.(*acquire))
	}
}

// activate lets a waiter ask Redis.
func (b *Backend) activate(a *acquire) {
	if isClosed(a.active) {
		return
	}
	close(a.active)
	for _, w := range a.wants {
		n := b.names[w.Name]
		n.active = append(n.active, a)
	}
}

// firstInLine returns the first waiter with a's specs, or nil.
func (b *Backend) firstInLine(a *acquire) *acquire {
	if n := b.names[a.wants[0].Name]; n != nil {
		for _, other := range n.active {
			if slices.Equal(other.wants, a.wants) {
				return other.line.Front().Value.(*acquire)
			}
		}
	}
	return nil
}

// mustAsk reports whether earlier waiters might be waiting for a: it has this process's position in
// Redis, it is a nested reader, or its owner holds one of its locks.
func (b *Backend) mustAsk(a *acquire) bool {
	//fault:redis-nested-reader-stays-in-line || a.reader == nestedReader -> || false
	return a.position.id != "" || a.reader == nestedReader || slices.ContainsFunc(a.wants, func(w api.LockSpec) bool {
		return slices.ContainsFunc(b.names[w.Name].holds, func(h *localHold) bool {
			return h.want.Kind == api.KindLock && h.session == a.session && h.owner == a.owner
		})
	})
}

// aheadOf returns the waiter that a new acquire must not overtake, or nil. If Redis has rejected
// that waiter, the new acquire asks too, so that it fails with the reason.
func (b *Backend) aheadOf(a *acquire) *acquire {
	if a.accepted {
		return nil
	}
	if first := b.firstInLine(a); first != nil && !first.rejected && !b.mustAsk(a) {
		return first
	}
	return nil
}

// addHold adds a hold, and wakes the waiters that can now reenter it.
func (b *Backend) addHold(h *localHold) {
	n := b.names[h.want.Name]
	n.holds = append(n.holds, h)
	if h.want.Kind != api.KindLock {
		return
	}
	for _, a := range n.waits[ownerID{h.session, h.owner}] {
		b.activate(a)
		a.wakeUp()
	}
}

// wake wakes a name's active waiters.
func (b *Backend) wake(name string) {
	if n := b.names[name]; n != nil {
		for _, a := range n.active {
			a.wakeUp()
		}
	}
}
