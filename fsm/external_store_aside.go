package fsm

import (
	"cmp"
	"maps"

	"github.com/lockd-io/lockd/fsm/api"
)

// In an external store, no request can pass a waiter for several names (deadlock_pass.go). That
// waiter stands aside in some of its queues instead, and later rejoins them at their ends. Like
// those in external_store.go, the exported methods are only for such a state, between entries. They
// identify a waiter by its acquire.

// turnAside is added to the turn of a waiter that stands aside, which sorts it behind all others.
const turnAside api.WaiterID = 1 << 63

// beforeIn is like before, for one name's queue.
func (r *request) beforeIn(name string, o *request) bool {
	if r.moved == nil && o.moved == nil {
		return r.before(o)
	}
	return cmp.Or(r.moved[name], r.turn) < cmp.Or(o.moved[name], o.turn) // there are no conversions
}

// isAside reports whether a waiter stands aside in any queue.
func (w *waiter) isAside() bool {
	for i := 0; w.moved != nil && i < len(w.specs); i++ {
		if w.moved[w.specs[i].Name] > turnAside {
			return true
		}
	}
	return false
}

// IsWaiting reports whether an acquire is waiting.
func (s *State) IsWaiting(c *api.Command) bool { return s.waiter(c.Session, c.Seq) != nil }

// Lacks reports whether a name keeps a waiting acquire from being granted.
func (s *State) Lacks(c *api.Command, name string) bool {
	w := s.waiter(c.Session, c.Seq)
	admitted, _ := s.checkSpec(&w.request, &w.specs[w.indexOf(name)])
	return !admitted
}

// StepAside takes a waiting acquire out of a name's line. It is not granted until it has rejoined.
// The next entry grants the waiters that it has blocked.
func (s *State) StepAside(c *api.Command, name string) {
	w := s.waiter(c.Session, c.Seq)
	s.moveTurn(w, name, turnAside+w.turn)
}

// Rejoin undoes StepAside, but at the end of the queue. The next entry might grant the acquire.
func (s *State) Rejoin(c *api.Command, name string) {
	s.lastWaiter++
	s.moveTurn(s.waiter(c.Session, c.Seq), name, s.lastWaiter)
}

// moveTurn gives a waiter another turn in one queue. It replaces the waiter, which views share.
func (s *State) moveTurn(old *waiter, name string, turn api.WaiterID) {
	s.dequeue(old)
	w := *old
	w.moved = make(map[string]api.WaiterID, len(w.specs))
	maps.Copy(w.moved, old.moved)
	w.moved[name] = turn
	s.enqueue(&w)
	s.wakeQueue(name)
}
