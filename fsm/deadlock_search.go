package fsm

import (
	"math/bits"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// The search is graph reduction, as in R. C. Holt, "Some Deadlock Properties of Computer Systems"
// (ACM Computing Surveys 4(3), 1972), with FIFO queues added. It simulates the release of every
// hold that no blocked waiter keeps (keeperOf), grants what becomes free, and repeats until nothing
// changes. A request that is still waiting then would wait forever.
//
// Invariant: a simulated grant is never taken back. Whenever the scan of a name relies on a waiter
// being blocked, that name is rescanned if the waiter is granted (waiterState.blocks). So an empty
// worklist is a fixed point, whatever the order of the scans.
//
// The search changes nothing but its budget, State.visitsLeft. If that runs out, it has no result.
//
// A waiter is granted once all its names admit it or, if need is set, that many. A name that its
// holder already holds in the same mode admits it regardless of the queue: it re-enters.
//
// Other features answer these questions. Without them, each answer is no:
//
//	isEnding         does a waiter leave soon, whatever happens?   session.go
//	isConversion     does a request join at the head of a queue?   rwlock.go
//	replaces         does the first waiter take over this hold?    below
//	keepsConverted   does another wait keep the waiter's hold?     below

// A deadlockSearch determines which waiters are granted if every holder that is not waiting
// releases its grants. It visits only the waiters on which the new request depends.
type deadlockSearch struct {
	s              *State
	asked          *waiter // the new request, not yet queued
	assumeReleased bool    // its holder and enclosing grants do not wait for it: see isBlocked

	waiters map[*waiter]*waiterState
	met     []*waiter           // the keys of waiters
	ends    map[string]queueEnd // by name
	queues  map[string]*waiter  // for each relevant name, its last relevant waiter
	todo    []string            // names to scan
	due     map[string]bool     // todo as a set
	order   int                 // how many waiters have been granted
	known   bool                // run has completed: unvisited waiters block nothing relevant
}

// A queueEnd is where the last scan of a name has met a blocked waiter.
type queueEnd struct {
	isAtSet bool // that waiter wants several names
	kept    keptHolds
}

// A waiterState is what the search knows about a waiter.
type waiterState struct {
	admitted uint64   // a bit for each name that will admit it
	enters   uint64   // a bit for each of those that it re-enters
	granted  int      // the order in which it was granted, from 1; 0 if not granted
	blocks   []string // names to rescan once it is granted
}

func newDeadlockSearch(s *State, asked *waiter, assumeReleased bool) *deadlockSearch {
	return &deadlockSearch{
		s: s, asked: asked, assumeReleased: assumeReleased,
		waiters: make(map[*waiter]*waiterState), queues: make(map[string]*waiter), due: make(map[string]bool),
		ends: make(map[string]queueEnd),
	}
}

// run reports whether the new request will be granted. known is false if the budget ran out.
func (d *deadlockSearch) run() (granted, known bool) {
	state := d.stateOf(d.asked)
	for len(d.todo) > 0 && state.granted == 0 && d.s.visitsLeft > 0 {
		name := d.todo[len(d.todo)-1]
		d.todo = d.todo[:len(d.todo)-1]
		delete(d.due, name)
		d.scanQueue(name)
	}
	d.known = d.s.visitsLeft > 0
	return state.granted > 0, d.known
}

// schedule queues a name for scanning.
func (d *deadlockSearch) schedule(name string) {
	if !d.due[name] {
		d.due[name] = true
		d.todo = append(d.todo, name)
	}
}

// stateOf returns a waiter's state. The first call makes all of the waiter's names relevant.
func (d *deadlockSearch) stateOf(w *waiter) *waiterState {
	state := d.waiters[w]
	if state != nil {
		return state
	}
	state = new(waiterState)
	d.waiters[w] = state
	d.met = append(d.met, w)
	if d.s.isEnding(w) { // it blocks no other waiter
		d.order++
		state.granted = d.order
		return state
	}
	d.s.visitsLeft -= len(w.specs)
	for i := range w.specs {
		spec := &w.specs[i]
		if l := d.s.lock(spec.Name); l != nil && d.s.reenters(l, &w.holder, spec.Mode) {
			state.enters |= 1 << i
			d.admit(w, state, i)
		} else if last := d.queues[spec.Name]; last == nil || last.before(&w.request) {
			d.queues[spec.Name] = w
			d.schedule(spec.Name)
		}
	}
	return state
}

// block records a name to rescan. Comparing with the last one removes most duplicates.
func (state *waiterState) block(name string) {
	if n := len(state.blocks); n == 0 || state.blocks[n-1] != name {
		state.blocks = append(state.blocks, name)
	}
}

// admit records that a waiter's name at index i will admit it, and grants it if that is enough.
func (d *deadlockSearch) admit(w *waiter, state *waiterState, i int) {
	state.admitted |= 1 << i
	if bits.OnesCount64(state.admitted) >= w.needed(len(w.specs)) && state.granted == 0 {
		d.order++
		state.granted = d.order
		for _, name := range state.blocks {
			d.schedule(name)
		}
		state.blocks = nil
	}
}

// keptHolds summarizes the holds of a name that are never released.
type keptHolds struct {
	exclusive, shared bool
	permits           uint64
	limit             api.Permits // the lowest limit of a semaphore's holders; 0 if none
}

func (k *keptHolds) add(mode api.Mode, permits, limit api.Permits) {
	k.exclusive = k.exclusive || mode == api.Exclusive
	k.shared = k.shared || mode == api.Shared
	k.permits += uint64(permits)
	if limit > 0 && (k.limit == 0 || limit < k.limit) {
		k.limit = limit
	}
}

func (k *keptHolds) admits(spec *api.LockSpec) bool {
	if spec.Kind == api.KindSemaphore {
		hasRoom := k.permits == 0 || k.permits+uint64(spec.Permits) <= uint64(min(k.limit, spec.Limit))
		return hasRoom && !k.exclusive && !k.shared
	}
	return k.permits == 0 && !k.exclusive && (!k.shared || spec.Mode == api.Shared)
}

// A queueScan is one walk along a name's queue.
type queueScan struct {
	name string
	kept keptHolds // by the holders, and by the waiters so far
}

// scanQueue serves a queue from its head to the first blocked waiter, which cannot be overtaken.
func (d *deadlockSearch) scanQueue(name string) {
	scan := &queueScan{name: name}
	open, askedIsFirst := true, d.asked.isConversion()
	if l := d.s.lock(scan.name); l != nil {
		scan.kept = d.keptHoldsOf(l)
		last := d.queues[scan.name]
		if askedIsFirst {
			open = d.serveAsked(scan)
		}
		d.s.walkQueue(&d.s.probe.ahead, scan.name, func(e *queueEntry) bool {
			d.s.visitsLeft--
			if !open || last.before(&e.waiter.request) || d.s.visitsLeft <= 0 {
				return false
			}
			open = d.serve(scan, e.waiter, e.spec)
			return open
		})
	}
	if open && !askedIsFirst {
		d.serveAsked(scan)
	}
}

// keptHoldsOf returns the current holds of a lock that blocked waiters keep.
func (d *deadlockSearch) keptHoldsOf(l *lock) (kept keptHolds) {
	first := d.firstConversion(l.name)
	l.holders.each(nil, func(g *grant) bool {
		d.s.visitsLeft--
		if !first.replaces(g) && d.keeperOf(g, l.name) != nil {
			kept.add(g.mode, g.permits, g.limit)
		}
		return d.s.visitsLeft > 0
	})
	return kept
}

// serveAsked is serve for the new request, which is not in any queue yet.
func (d *deadlockSearch) serveAsked(scan *queueScan) (open bool) {
	i := d.asked.indexOf(scan.name)
	if i < 0 {
		return true
	}
	return d.s.visitsLeft > 0 && d.serve(scan, d.asked, &d.asked.specs[i])
}

// serve simulates one waiter, and reports whether the waiters behind it get their turn.
func (d *deadlockSearch) serve(scan *queueScan, w *waiter, spec *api.LockSpec) (open bool) {
	if d.s.isEnding(w) {
		return true
	}
	state, i := d.stateOf(w), w.indexOf(scan.name)
	if state.enters&(1<<i) != 0 {
		return true // the existing hold determines whether others are blocked
	}
	admitted := scan.kept.admits(spec)
	if admitted {
		d.admit(w, state, i)
	}
	switch {
	case state.granted == 0:
		d.ends[scan.name] = queueEnd{len(w.specs) > 1, scan.kept}
		if admitted || w.need > 0 { // its other names can still get it out of this queue
			state.block(scan.name)
		}
		return false
	case !admitted:
		return w.need > 0 // it got other names, and has left this queue
	default:
		d.hold(scan, w, spec)
		return true
	}
}

// hold simulates the hold of a granted waiter, which is kept while its holder is blocked elsewhere.
func (d *deadlockSearch) hold(scan *queueScan, w *waiter, spec *api.LockSpec) {
	kept := d.keepsConverted(w, scan.name)
	if !kept && !d.isOnlyWait(w) {
		d.reenter(w, spec)
		kept = w.need == 0 && d.blockedWaitOf(&w.holder, scan.name) != nil // with need > 0 it might get another name
	}
	if kept {
		scan.kept.add(spec.Mode, spec.Permits, spec.Limit)
	}
}

// isOnlyWait reports whether a waiter's holder waits for nothing else.
func (d *deadlockSearch) isOnlyWait(w *waiter) bool {
	only := d.asked.holder != w.holder
	d.s.waitsOf(&w.holder, func(other *waiter) bool {
		only = only && other == w
		return only
	})
	return only
}

// reenter admits the holder's other requests for a lock that it will hold.
func (d *deadlockSearch) reenter(w *waiter, held *api.LockSpec) {
	enter := func(other *waiter) {
		for i := range other.specs {
			if o := &other.specs[i]; other != w && o.Name == held.Name && o.Mode == held.Mode {
				state := d.stateOf(other)
				state.enters |= 1 << i
				d.admit(other, state, i)
			}
		}
	}
	if held.Kind == api.KindSemaphore {
		return
	}
	d.s.waitsOf(&w.holder, func(other *waiter) bool {
		d.s.visitsLeft--
		enter(other)
		return d.s.visitsLeft > 0
	})
	if d.asked.holder == w.holder {
		enter(d.asked)
	}
}

// A grant's keeper is a blocked waiter that keeps it from being released: one with the same holder,
// or one that is nested in the grant. These are the edges from holds to waiters that a
// deadlockSearch follows. Each function takes the name whose scan relies on its result, and has
// that name rescanned if the keeper is granted.

// keeperOf returns a keeper of a grant, or nil if the grant will be released.
func (d *deadlockSearch) keeperOf(g *grant, name string) *waiter {
	by := g.holder()
	if w := d.blockedWaitOf(&by, name); w != nil {
		return w
	}
	return d.nestedKeeper(g.ref(), name)
}

// blockedWaitOf returns one of a holder's blocked waiters, or nil.
func (d *deadlockSearch) blockedWaitOf(h *holder, name string) (blocked *waiter) {
	if !h.canWait() {
		return nil
	}
	if d.asked.holder == *h && d.isBlocked(d.asked, name) {
		return d.asked
	}
	d.s.waitsOf(h, func(w *waiter) bool {
		d.s.visitsLeft--
		if d.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && d.s.visitsLeft > 0
	})
	return blocked
}

// nestedKeeper returns a keeper that is nested in the grant, or nil.
func (d *deadlockSearch) nestedKeeper(ref api.GrantRef, name string) (blocked *waiter) {
	if slices.Contains(d.asked.within, ref) && d.isBlocked(d.asked, name) {
		return d.asked
	}
	d.s.waitsWithin(ref, func(w *waiter) bool {
		d.s.visitsLeft--
		if d.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && d.s.visitsLeft > 0
	})
	return blocked
}

// isBlocked reports whether the search has not granted a waiter so far. Until the search is
// complete, asking also makes the waiter part of it.
func (d *deadlockSearch) isBlocked(w *waiter, name string) bool {
	if w == d.asked && d.assumeReleased {
		return false
	}
	if d.known {
		state := d.waiters[w]
		return state != nil && state.granted == 0
	}
	state := d.stateOf(w)
	if state.granted == 0 {
		state.block(name)
	}
	return state.granted == 0
}

// A conversion waits while its owner holds the lock (rwlock.go). Deadlock detection must
// not count that hold against it.

// A conversion is a waiting change of a grant's mode. The zero value replaces no grant.
type conversion struct {
	of api.GrantID
	to api.Mode
}

// replaces reports whether the conversion changes the mode of g, which then does not block it.
func (c conversion) replaces(g *grant) bool { return g.id == c.of && g.mode != c.to }

// firstConversion returns the conversion, if any, at the head of a name's queue.
func (d *deadlockSearch) firstConversion(name string) (first conversion) {
	if i := d.asked.indexOf(name); i >= 0 && d.asked.isConversion() {
		return conversion{d.asked.converts, d.asked.specs[i].Mode}
	}
	d.s.walkQueue(&d.s.probe.ahead, name, func(e *queueEntry) bool {
		first = conversion{e.waiter.converts, e.spec.Mode}
		return false
	})
	return first
}

// keepsConverted reports whether w converts a grant in which a blocked waiter is nested. That
// waiter then keeps the new grant.
func (d *deadlockSearch) keepsConverted(w *waiter, name string) bool {
	return w.isConversion() && d.nestedKeeper(w.within[0], name) != nil
}

// upgradeCycle returns the cycle that an upgrade would form with another waiting upgrade, or nil.
func (s *State) upgradeCycle(r *request, specs []api.LockSpec) (links []api.Link) {
	for i := range specs {
		spec := &specs[i]
		s.walkQueue(&s.probe.outer, spec.Name, func(e *queueEntry) bool {
			if o := e.waiter; o.isConversion() && o.converts != r.converts {
				me, other := s.party(r.holder), s.party(o.holder)
				links = []api.Link{
					{Name: spec.Name, Mode: spec.Mode, Waiter: me, Blocker: other, Has: api.Shared},
					{Name: spec.Name, Mode: e.spec.Mode, Waiter: other, Blocker: me, Has: api.Shared},
				}
			}
			return false
		})
		if links != nil {
			return links
		}
	}
	return nil
}

func (c *content) party(h holder) api.Party {
	p := api.Party{Session: h.session, Owner: h.shown()}
	if ss, found := c.sessions.Get(&session{id: h.session}); found {
		p.Label = ss.label
	} else {
		p.Label = c.endedLabel(h.session)
	}
	return p
}

// An obstacle is a hold or an earlier waiter that keeps a waiter from one of its names.
type obstacle struct {
	hold  *grant      // or nil
	entry *queueEntry // if hold is nil
}

// link describes how an obstacle blocks a waiter.
func (o obstacle) link(c *content, w *waiter, mode api.Mode) api.Link {
	l := api.Link{Mode: mode, Waiter: c.party(w.holder)}
	if g := o.hold; g != nil {
		l.Name = g.name
		l.Blocker = c.party(g.holder())
		l.Has = g.mode
		return l
	}
	spec, ahead := o.entry.spec, o.entry.waiter
	l.Name = spec.Name
	l.Blocker = c.party(ahead.holder)
	l.Has = spec.Mode
	l.Waits = true
	return l
}

// cycle returns the path from the new request back to itself. free is a search in which no holder
// waits for that request, so every waiter in the cycle is granted, each because of an earlier one.
// Following the grants backward therefore terminates.
func (d *deadlockSearch) cycle(free *deadlockSearch) []api.Link {
	var links []api.Link
	for at := d.asked; at != nil && len(links) < api.LinksMax; {
		link, next := d.blockerOf(at, free)
		if link.Name == "" {
			break
		}
		links = append(links, link)
		at = next
		if at == d.asked {
			break
		}
	}
	return links
}

// blockerOf finds why a waiter is not granted: a name that blocks it, and the party responsible.
func (d *deadlockSearch) blockerOf(w *waiter, free *deadlockSearch) (link api.Link, next *waiter) {
	rank := func(o *waiter) int {
		if o == d.asked {
			return 0
		}
		if state := free.waiters[o]; state != nil && state.granted > 0 {
			return state.granted
		}
		return deadlockVisitsMax + 1
	}
	best := rank(w)
	if w == d.asked {
		best = deadlockVisitsMax + 1
	}
	state := d.stateOf(w)
	for i := range w.specs {
		spec := &w.specs[i]
		if state.admitted&(1<<i) != 0 {
			continue
		}
		consider := func(by *waiter, o obstacle) {
			if by != nil && rank(by) < best {
				best = rank(by)
				next = by
				link = o.link(&d.s.content, w, spec.Mode)
			}
		}
		if l := d.s.lock(spec.Name); l != nil {
			d.blockersIn(l, w, spec, consider)
		}
	}
	return link, next
}

// blockersIn calls consider for each hold and waiter of a lock that might block w, with a waiter
// that keeps it in place, or nil.
func (d *deadlockSearch) blockersIn(l *lock, w *waiter, spec *api.LockSpec, consider func(*waiter, obstacle)) {
	blocks := func(mode api.Mode) bool { return spec.Mode != api.Shared || mode != api.Shared }
	l.holders.each(nil, func(g *grant) bool {
		d.s.visitsLeft--
		if blocks(g.mode) && g.id != w.converts {
			by := g.holder()
			consider(d.blockedWaitOf(&by, spec.Name), obstacle{hold: g})
			consider(d.nestedKeeper(g.ref(), spec.Name), obstacle{hold: g})
		}
		return d.s.visitsLeft > 0
	})
	if w != d.asked && d.asked.isConversion() && d.asked.indexOf(spec.Name) >= 0 {
		upgrade := &queueEntry{waiter: d.asked, spec: &api.LockSpec{Name: spec.Name, Mode: api.Exclusive}}
		consider(d.asked, obstacle{entry: upgrade}) // it would go to the head of the queue
	}
	d.s.walkQueue(&d.s.probe.ahead, spec.Name, func(e *queueEntry) bool {
		d.s.visitsLeft--
		ahead, o := d.waiters[e.waiter], obstacle{entry: e}
		switch {
		case !e.waiter.before(&w.request) || d.s.visitsLeft <= 0:
			return false
		case ahead == nil: // the search stopped at an earlier waiter, or passed this one
			//fault:cycle-hidden-by-ending-waiter d.s.isEnding(e.waiter) -> false
			return d.s.level >= api.LevelTracesCycles && d.s.isEnding(e.waiter)
		case ahead.granted == 0:
			consider(e.waiter, o)
		case blocks(e.spec.Mode):
			consider(d.blockedWaitOf(&e.waiter.holder, spec.Name), o)
			if e.waiter.isConversion() {
				consider(d.nestedKeeper(e.waiter.within[0], spec.Name), o)
			}
		}
		return true
	})
}
