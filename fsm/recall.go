package fsm

import (
	"cmp"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A session's grant can accept recalls: it is then a listener. As soon as a request waits for one
// of its names, the session gets one event (OutcomeRecall). The holder may ignore that.
//
// Being wanted is a property of the state, which every wakeup checks, and not a signal that a new
// waiter sends. Suppose s1 and s2 wait, and s1 is granted: no request arrives afterwards, but s1
// must be recalled all the same. A recall is never withdrawn, even if the waiter gives up.

// listen makes a grant accept recalls.
func (s *State) listen(ref api.GrantRef) {
	rows := s.namesOf(ref.Session, ref.Grant)
	s.addListener(&listener{GrantRef: ref}, rows)
	for _, g := range rows {
		s.wakeQueue(g.name)
	}
}

// keepGrant executes OpKeep.
func (s *State) keepGrant(ss *session, c *api.Command) api.Result {
	g := s.grant(ss.id, c.Grant)
	if g == nil {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	switch n := s.listenerOf(g); {
	case n == nil:
		s.listen(g.ref())
	case n.recalled:
		result.MarkRecalled()
	}
	return result
}

// ask executes OpRecall.
func (s *State) ask(c *api.Command) api.Result {
	name := c.Specs[0].Name
	if l := s.lock(name); l == nil || l.holds == 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.Result{Status: api.StatusOK}
	if !s.recallWhile(name, func() bool { return true }, 0) {
		result.MarkUnfinished()
	}
	return result
}

// reviewRecalls follows a wakeup that has granted all it can in a name's queue. It recalls the
// listeners that the remaining waiters wait for.
func (s *State) reviewRecalls(name string) {
	if s.unrecalled.Len() == 0 {
		return
	}
	if first, found := firstFrom(s.unrecalled, heldName{name: name}); !found || first.name != name {
		return
	}
	l := s.lock(name)
	wanted, converts := s.isWanted(l)
	done := s.recallWhile(name, func() bool {
		if wanted && l.kind == api.KindSemaphore { // each recall lowers the need
			wanted, _ = s.isWanted(l)
		}
		return wanted
	}, converts)
	if !done {
		s.wakeQueue(name)
	}
}

// isWanted reports whether a request waits for a lock. If the only one is a conversion, converts is
// its grant, which it does not wait for. A semaphore's waiters count only while they lack permits:
// see lacksPermits.
func (s *State) isWanted(l *lock) (wanted bool, converts api.GrantID) {
	if l.kind == api.KindSemaphore && l.mode == 0 {
		return s.lacksPermits(l), 0
	}
	if l.waiting == 1 {
		s.walkQueue(&s.probe.outer, l.name, func(e *queueEntry) bool {
			converts = e.waiter.converts
			return false
		})
	}
	return l.waiting > 0, converts
}

// recallWhile recalls a name's listeners for as long as they are wanted, except for one
// grant. It recalls at least one, and reports false if the budget was spent before the last.
func (s *State) recallWhile(name string, wanted func() bool, except api.GrantID) (done bool) {
	recalled := false
	for at := (heldName{name: name}); ; at.Grant++ {
		var found bool
		at, found = firstFrom(s.unrecalled, at)
		switch {
		case !found || at.name != name || !wanted():
			return true
		case at.Grant == except:
		case recalled && s.isSpent():
			return false
		default:
			s.recall(at.GrantRef)
			recalled = true
		}
	}
}

// recall notifies a listener's session.
func (s *State) recall(ref api.GrantRef) {
	rows := s.namesOf(ref.Session, ref.Grant)
	g := rows[0]
	s.removeListener(rows)
	s.addListener(&listener{GrantRef: ref, recalled: true}, rows)
	if ss := s.session(g.session); ss != nil {
		//fault:recall-not-sent skip
		s.addEvent(ss, api.OutcomeRecall, g.seq, api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token})
	}
}

// wakeListeners makes handOver check whether a name's holders are wanted now.
func (s *State) wakeListeners(name string) {
	if s.unrecalled.Len() > 0 {
		s.wakeQueue(name)
	}
}

// A listener is the extra state of a grant that accepts recalls. It has a table of its own, so that
// other grants pay nothing for it. It is immutable.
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

// A semaphore recalls listeners only until the free permits and the recalled holders' permits cover
// the waiters in line (I14). Otherwise one newcomer would empty a pool of jobs. No holder is
// matched with a waiter: every wakeup compares the sums, so more are recalled whenever the need
// grows.

// A demand sums up the permits of a semaphore's waiters, of those in line, and of its recalled
// holders.
type demand struct{ queued, awaited, recalled int64 }

// demands has the nonzero demands, by name.
type demands map[string]demand

func (all demands) add(name string, change demand) {
	if change == (demand{}) {
		return
	}
	d := all[name]
	d.queued += change.queued
	d.awaited += change.awaited
	d.recalled += change.recalled
	if d == (demand{}) {
		delete(all, name)
	} else {
		all[name] = d
	}
}

// lacksPermits reports whether a semaphore's waiters need more than its recalled holders have. The
// limit and the enclosing grants of a waiter count once it is first. One that yields counts too,
// because no wakeup marks the end of that.
func (s *State) lacksPermits(l *lock) bool {
	first, found := firstFrom(s.lines, firstOf(l.name))
	if !found || first.spec.Name != l.name {
		return false
	}
	if first.spec.Mode != api.Counted { // it needs them all
		return true
	}
	d := s.demands[l.name]
	s.steps += 1 + len(first.waiter.within)
	for _, ref := range first.waiter.within { // these stay held until it is served
		if g, held := s.grants.Get(&grant{session: ref.Session, id: ref.Grant, name: l.name}); held {
			d.recalled -= s.listenerOf(g).recalledPermits(g)
		}
	}
	if d.recalled <= 0 && !l.fits(api.Counted, first.spec.Permits, first.spec.Limit) {
		return true // permits might be free: see LimitsMax
	}
	//fault:semaphore-recalls-all true
	return int64(l.taken)-d.recalled+d.awaited > int64(min(l.limit, first.spec.Limit))
}

// recalledPermits returns the permits of a row of a listener's grant if it was recalled, or 0. The
// listener can be nil.
func (n *listener) recalledPermits(g *grant) int64 {
	if n == nil || !n.recalled {
		return 0
	}
	return int64(g.permits)
}

// wakeSemaphore follows a new hold that might have taken permits on which waiters had counted.
func (s *State) wakeSemaphore(l *lock) {
	//fault:semaphore-recalls-too-few false
	if l.kind == api.KindSemaphore && l.waiting > 0 {
		s.wakeListeners(l.name)
	}
}
