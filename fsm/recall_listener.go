package fsm

import (
	"cmp"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A listener is the extra state of a grant that accepts recalls: see recall.go. It has a table of
// its own, so that other grants pay nothing for it. It is immutable.
type listener struct {
	api.GrantRef
	recalled bool
}

func compareRefs(r api.GrantRef, o api.GrantRef) int {
	return cmp.Or(cmp.Compare(r.Session, o.Session), cmp.Compare(r.Grant, o.Grant))
}

func listenerLess(a, b *listener) bool { return compareRefs(a.GrantRef, b.GrantRef) < 0 }

// A heldName indexes a listener by one of its names.
type heldName struct {
	name string
	api.GrantRef
}

// heldNameLess orders by name, session and grant.
func heldNameLess(a, b heldName) bool {
	return cmp.Or(strings.Compare(a.name, b.name), compareRefs(a.GrantRef, b.GrantRef)) < 0
}

// firstFrom returns the first element of a table that is not less than least.
func firstFrom[T any](table ordered.Tree[T], least T) (first T, found bool) {
	for first = range from(table, least) {
		return first, true
	}
	return first, false
}

// listenerOf returns a grant's listener, or nil.
func (c *content) listenerOf(g *grant) *listener {
	if c.listeners.Len() == 0 {
		return nil
	}
	n, _ := c.listeners.Get(&listener{GrantRef: g.ref()})
	return n
}

// addListener adds the listener of the grant with these rows.
func (s *State) addListener(n *listener, rows []*grant) {
	s.listeners.ReplaceOrInsert(n)
	s.steps += changeSteps * len(rows)
	for _, g := range rows {
		s.demands.add(g.name, demand{recalled: n.recalledPermits(g)})
		if !n.recalled {
			s.unrecalled.ReplaceOrInsert(heldName{g.name, n.GrantRef})
		}
	}
}

// removeListener removes and returns the listener of the grant with these rows, or returns nil.
func (s *State) removeListener(rows []*grant) *listener {
	n := s.listenerOf(rows[0])
	if n == nil {
		return nil
	}
	s.listeners.Delete(n)
	s.steps += changeSteps * len(rows)
	for _, g := range rows {
		s.demands.add(g.name, demand{recalled: -n.recalledPermits(g)})
		s.unrecalled.Delete(heldName{g.name, n.GrantRef})
	}
	return n
}

func codeListener(x *codec.Coder[[]byte], n *listener) {
	codec.Number(x, &n.Session)
	codec.Number(x, &n.Grant)
	x.Flag(&n.recalled)
}

func (s *State) loadListener(n *listener) bool {
	rows := s.namesOf(n.Session, n.Grant)
	if len(rows) == 0 || s.listeners.Has(n) {
		return false
	}
	s.addListener(n, rows)
	return true
}

// listeningWaiters visits the waiters that have a recordListeningWaiter.
func (v *View) listeningWaiters(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return !w.notify || visit(w) })
}

func (s *State) loadListeningWaiter(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if w == nil || w.session == api.ReservedSession || w.isConversion() {
		return false
	}
	w.notify = true
	return true
}
