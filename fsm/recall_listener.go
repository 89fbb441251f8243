package fsm

import (
	"cmp"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A listener is the extra state of a grant that accepts recalls: see recall.go. It has a table of
// its own, so that other grants pay nothing for it. It is immutable.
type listener struct {
	api.GrantRef
	recalled bool
	tokens   uint32      // the size of its block while it is cached; otherwise 0
	deadline api.Instant // when a recalled, cached grant ends; otherwise 0
	timer    *timer      // derived
}

func compareRefs(r api.GrantRef, o api.GrantRef) int {
	return cmp.Or(cmp.Compare(r.Session, o.Session), cmp.Compare(r.Grant, o.Grant))
}

func listenerLess(a, b *listener) bool { return compareRefs(a.GrantRef, b.GrantRef) < 0 }

// A heldName indexes a listener by one of its names.
type heldName struct {
	name   string
	cached bool
	api.GrantRef
}

// heldNameLess orders by name, and within a name puts the cached grants first.
func heldNameLess(a, b heldName) bool {
	if a.name == b.name && a.cached != b.cached {
		return a.cached
	}
	return cmp.Or(strings.Compare(a.name, b.name), compareRefs(a.GrantRef, b.GrantRef)) < 0
}

// A recallIndex is derived from the listeners and the waiters.
type recallIndex struct {
	unrecalled ordered.Tree[heldName]    // the names of the listeners that were not recalled
	cached     ordered.Tree[heldName]    // the names of the cached grants
	tries      ordered.Tree[*queueEntry] // the entries of the waiters with awaitsRecall
	demands    demands                   // of the semaphores
}

func newRecallIndex() recallIndex {
	return recallIndex{
		unrecalled: ordered.New(heldNameLess),
		cached:     ordered.New(heldNameLess),
		tries:      ordered.New(queueLess),
		demands:    make(demands),
	}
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

// Cached returns the number of cached grants.
func (s *State) Cached() int { return s.cached.Len() }

// isCached reports whether a listener, which can be nil, is a cached grant's.
func (n *listener) isCached() bool { return n != nil && n.tokens > 0 }

// addListener adds the listener of the grant with these rows.
func (s *State) addListener(n *listener, rows []*grant) {
	n.timer = nil
	if n.deadline > 0 {
		n.timer = s.timers.add(n.deadline, timerRecall, uint64(n.Grant), n.Session)
	}
	s.listeners.ReplaceOrInsert(n)
	s.steps += changeSteps * len(rows)
	for _, g := range rows {
		h := heldName{g.name, n.isCached(), n.GrantRef}
		s.demands.add(g.name, demand{recalled: n.recalledPermits(g)})
		if !n.recalled {
			s.unrecalled.ReplaceOrInsert(h)
		}
		if h.cached {
			s.cached.ReplaceOrInsert(h)
			s.ownLock(s.lock(g.name)).cached++
			s.quotas.Add(g.identity, quota.Cached, 1)
		}
	}
}

// removeListener removes and returns the listener of the grant with these rows, or returns nil.
func (s *State) removeListener(rows []*grant) *listener {
	n := s.listenerOf(rows[0])
	if n == nil {
		return nil
	}
	s.timers.remove(n.timer)
	s.listeners.Delete(n)
	s.steps += changeSteps * len(rows)
	for _, g := range rows {
		h := heldName{g.name, n.isCached(), n.GrantRef}
		s.demands.add(g.name, demand{recalled: -n.recalledPermits(g)})
		s.unrecalled.Delete(h)
		if h.cached {
			s.cached.Delete(h)
			s.ownLock(s.lock(g.name)).cached--
			s.quotas.Add(g.identity, quota.Cached, -1)
		}
	}
	return n
}

// endListener removes the listener, if any, of a grant that ends.
func (s *State) endListener(rows []*grant) {
	if s.removeListener(rows).isCached() {
		s.wakeTries(rows[0].name)
	}
}

func codeListener(x *codec.Coder[[]byte], n *listener) {
	codec.Number(x, &n.Session)
	codec.Number(x, &n.Grant)
	x.Flag(&n.recalled)
	codec.Number(x, &n.tokens)
	codec.Number(x, &n.deadline)
}

func (s *State) loadListener(n *listener) bool {
	rows := s.namesOf(n.Session, n.Grant)
	if len(rows) == 0 || s.listeners.Has(n) {
		return false
	}
	s.addListener(n, rows)
	return true
}

// listeningWaiters visits the waiters that have a codeListeningWaiter record.
func (v *View) listeningWaiters(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return !w.notify && w.cache == 0 && !w.awaitsRecall || visit(w) })
}

// codeListeningWaiter codes what a waiter's record omits, since few need it.
func codeListeningWaiter(x *codec.Coder[[]byte], w *waiter) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
	x.Flag(&w.notify)
	codec.Number(x, &w.cache)
	x.Flag(&w.awaitsRecall)
	x.Check(w.cache == 0 || w.cache >= api.BlockMin && w.cache <= api.BlockMax)
}

func (s *State) loadListeningWaiter(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if w == nil || w.awaitsRecall ||
		(record.notify || record.cache > 0) && (w.session == api.ReservedSession || w.isConversion()) ||
		record.cache > 0 && (len(w.specs) > 1 || w.specs[0].Kind != api.KindLock) {
		return false
	}
	w.notify = record.notify
	w.cache = record.cache
	w.awaitsRecall = record.awaitsRecall
	if w.awaitsRecall {
		s.indexTry(w)
		s.freezes.Delete(&w.entries[0]) // loadManualWaiter could not know
	}
	return true
}
