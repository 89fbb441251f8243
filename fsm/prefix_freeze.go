package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A freeze is a waiter for a manual hold of a prefix. An operator who stops all deployments in an
// incident means the queued ones too. So a freeze that is in line is granted before the prefix's
// other waiters, and closes the gate even to earlier requests (I18).
//
// There can be a million waiters past the gate, so the freeze does not visit them. Each is held
// back when it comes up in its queue: it returns to the gate, and keeps its turn. Apart from those
// that may pass any closed gate (prefix_gate.go), two kinds of waiter are not held back:
//
//   - An etcd client that found all gates open, which takes the lock once the keys ahead of its own
//     are gone, and the waiters ahead of it (I11).
//   - A spared waiter, to which arrival order applies. Suppose s1 holds deploy/web and waits for
//     db, whose holder s2 was queued for deploy/api. If s2 stayed at the gate, s1 could not finish.
//     The audit finds that cycle, and spares s2. Freezes themselves are spared from the start.

// isFreeze reports whether a waiter is a freeze.
func (w *waiter) isFreeze() bool {
	return w.manual != nil && w.specs[0].Kind == api.KindPrefix
}

// prepareFreeze makes a request that is about to wait as a freeze audited and spared.
func (r *request) prepareFreeze(specs []api.LockSpec) {
	if r.manual != nil && specs[0].Kind == api.KindPrefix {
		r.detect, r.spared = true, true
	}
}

// firstFreeze returns the first freeze in line for a name, or nil.
func (s *State) firstFreeze(name string) *waiter {
	if s.freezes.Len() == 0 {
		return nil
	}
	s.steps++
	if e, found := firstFrom(s.freezes, firstOf(name)); found && e.spec.Name == name {
		return e.waiter
	}
	return nil
}

// overtakingFreeze returns the freeze that alone closes a prefix's gate to an earlier request, or
// nil. prefix can be nil.
func (s *State) overtakingFreeze(prefix *lock, r *request) *waiter {
	if prefix == nil || prefix.holds > 0 || s.overtakes(prefix, &request{turn: r.turn}) {
		return nil
	}
	return s.firstFreeze(prefix.name)
}

// holdBack returns a waiter to the gates at which it must wait for a freeze, and reports whether
// there are any. It precedes every grant to a waiter.
func (s *State) holdBack(w *waiter) (stopped bool) {
	//fault:freeze-lets-queued-start true
	if s.freezes.Len()+s.stops.Len() == 0 {
		return false
	}
	for i := range w.entries {
		e := &w.entries[i]
		gate := s.frozenGate(e)
		if gate != "" && !s.isBoundByEtcd(e) {
			s.stopAgain(e, gate)
			stopped = true
		}
	}
	return stopped
}

// holdBackFirst is holdBack for the first waiter in line for a lock.
func (s *State) holdBackFirst(l *lock) bool {
	if s.freezes.Len() == 0 {
		return false
	}
	first := s.firstInLine(l)
	return first != nil && s.holdBack(first)
}

// frozenGate returns the outermost gate to which a freeze returns an entry, or "".
func (s *State) frozenGate(e *queueEntry) string {
	if !s.lines.Has(e) {
		return ""
	}
	r, name := &e.waiter.request, e.spec.Name
	gate := s.nextGate(r, name, "")
	for gate != "" && s.firstFreeze(gate) == nil && !s.followsStopped(gate, e) {
		gate = s.nextGate(r, name, gate)
	}
	return gate
}

// followsStopped reports whether an entry must follow the earlier waiters at a gate, which a freeze
// might have held back before it gave up. That applies while the gate opens, and always to an etcd
// client (I11).
func (s *State) followsStopped(gate string, e *queueEntry) bool {
	first, found := s.firstStop(gate)
	//fault:thaw-loses-order true
	if !found || first.turn > e.waiter.turn {
		return false
	}
	return e.waiter.isEtcdKey() || !s.isClosed(gate, s.prefixLock(gate), first.turn)
}

// spare lets a waiter pass the gate at which only a later freeze has stopped it.
func (s *State) spare(t stop) {
	w := s.entryOf(t.name, t.turn).waiter
	s.dequeue(w)
	again := *w // w might be in a View
	again.spared = true
	s.enqueue(&again)
	s.passGate(t)
}

// sparedWaiters visits the waiters that have a recordSparedWaiter.
func (v *View) sparedWaiters(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return !w.spared || visit(w) })
}

// codeWaiterRef identifies a waiter with a flag that its record omits, since few need it.
func codeWaiterRef(x *codec.Coder[[]byte], w *waiter) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
}

func (s *State) loadSparedWaiter(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if w == nil || w.spared {
		return false
	}
	w.spared = true
	return true
}
