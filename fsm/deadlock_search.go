package fsm

import (
	"math/bits"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// A deadlockSearch determines which waiters are granted if every holder that is not waiting
// releases its grants: see deadlock.go. It visits only the waiters on which the new request
// depends.
type deadlockSearch struct {
	s     *State
	asked *waiter // the new request, not yet queued
	free  bool    // assume that its holder and enclosing grants do not wait for it

	waiters map[*waiter]*waiterState
	queues  map[string]*waiter // for each relevant name, its last relevant waiter
	todo    []string           // names to scan
	due     map[string]bool    // todo as a set
	order   int
	known   bool // run has completed: unvisited waiters block nothing relevant

	second, skipped bool // of scanQueue: this is its second walk; a stopped waiter was skipped
}

// A waiterState is what the search knows about a waiter.
type waiterState struct {
	admitted uint64   // a bit for each name that will admit it
	enters   uint64   // a bit for each of those that it re-enters
	granted  int      // the order in which it was granted, from 1; 0 if not granted
	blocks   []string // names to rescan once it is granted
}

func newDeadlockSearch(s *State, asked *waiter, free bool) *deadlockSearch {
	return &deadlockSearch{
		s: s, asked: asked, free: free, waiters: make(map[*waiter]*waiterState), queues: make(map[string]*waiter),
		due: make(map[string]bool),
	}
}

// run reports whether the new request will be granted. known is false if the budget ran out.
func (f *deadlockSearch) run() (granted, known bool) {
	p := f.state(f.asked)
	for len(f.todo) > 0 && p.granted == 0 && f.s.visitsLeft > 0 {
		name := f.todo[len(f.todo)-1]
		f.todo = f.todo[:len(f.todo)-1]
		delete(f.due, name)
		f.scanQueue(name)
	}
	f.known = f.s.visitsLeft > 0
	return p.granted > 0, f.known
}

// schedule queues a name for scanning.
func (f *deadlockSearch) schedule(name string) {
	if !f.due[name] {
		f.due[name] = true
		f.todo = append(f.todo, name)
	}
}

// state returns a waiter's state. The first call makes all of the waiter's names relevant.
func (f *deadlockSearch) state(w *waiter) *waiterState {
	p := f.waiters[w]
	if p != nil {
		return p
	}
	p = new(waiterState)
	f.waiters[w] = p
	if f.s.isTransient(w) { // it blocks no other waiter
		f.order++
		p.granted = f.order
		return p
	}
	f.s.visitsLeft -= len(w.specs)
	for i := range w.specs {
		spec := &w.specs[i]
		if l := f.s.lock(spec.Name); l != nil && f.s.reenters(l, &w.holder, spec.Mode) {
			p.enters |= 1 << i
			f.admit(w, p, i)
		} else if last := f.queues[spec.Name]; last == nil || last.before(&w.request) {
			f.queues[spec.Name] = w
			f.schedule(spec.Name)
		}
	}
	return p
}

// block records a name to rescan. Comparing with the last one removes most duplicates.
func (p *waiterState) block(name string) {
	if n := len(p.blocks); n == 0 || p.blocks[n-1] != name {
		p.blocks = append(p.blocks, name)
	}
}

// admit records that a name will admit a waiter.
func (f *deadlockSearch) admit(w *waiter, p *waiterState, name int) {
	p.admitted |= 1 << name
	if bits.OnesCount64(p.admitted) >= w.needed(len(w.specs)) && p.granted == 0 {
		f.order++
		p.granted = f.order
		for _, name := range p.blocks {
			f.schedule(name)
		}
		p.blocks = nil
	}
}

// kept summarizes the holds of a name that are never released.
type kept struct {
	exclusive, shared bool
	permits           uint64
	limit             api.Permits // the lowest limit of a semaphore's holders; 0 if none
}

func (k *kept) add(mode api.Mode, permits, limit api.Permits) {
	k.exclusive = k.exclusive || mode == api.Exclusive
	k.shared = k.shared || mode == api.Shared
	k.permits += uint64(permits)
	if limit > 0 && (k.limit == 0 || limit < k.limit) {
		k.limit = limit
	}
}

func (k *kept) admits(w *api.LockSpec) bool {
	if w.Kind == api.KindSemaphore {
		return k.permits == 0 || k.permits+uint64(w.Permits) <= uint64(min(k.limit, w.Limit))
	}
	return !k.exclusive && (!k.shared || w.Mode == api.Shared)
}

// scanQueue simulates a name's queue. Waiters that are stopped at a gate block no others, so they
// join only in a second walk.
func (f *deadlockSearch) scanQueue(name string) {
	f.second, f.skipped = false, false
	f.walk(name)
	if f.skipped {
		f.second = true
		f.walk(name)
	}
}

// walk walks a name's queue from its head to the first blocked waiter, which cannot be overtaken.
func (f *deadlockSearch) walk(name string) {
	l := f.s.lock(name)
	k := kept{}
	open := true
	if l != nil {
		converted, to := f.converted(name)
		l.holders.each(nil, func(g *grant) bool {
			f.s.visitsLeft--
			if (g.id != converted || g.mode == to) && !f.ends(g, name) {
				k.add(g.mode, g.permits, g.limit)
			}
			return f.s.visitsLeft > 0
		})
		last := f.queues[name]
		open = f.asked.converts == 0 || f.passAsked(name, &k)
		f.s.walkQueue(&f.s.probe.ahead, name, func(e *queueEntry) bool {
			f.s.visitsLeft--
			if !open || last.before(&e.waiter.request) || f.s.visitsLeft <= 0 {
				return false
			}
			open = f.pass(e.waiter, e.spec, &k)
			return open
		})
	}
	if open && f.asked.converts == 0 {
		f.passAsked(name, &k)
	}
}

// passAsked is pass for the new request, which is not in any queue yet.
func (f *deadlockSearch) passAsked(name string, k *kept) (open bool) {
	i := slices.IndexFunc(f.asked.specs, func(w api.LockSpec) bool { return w.Name == name })
	return i < 0 || f.s.visitsLeft > 0 && f.pass(f.asked, &f.asked.specs[i], k)
}

// pass simulates one waiter, and reports whether the waiters behind it get their turn.
func (f *deadlockSearch) pass(w *waiter, spec *api.LockSpec, k *kept) bool {
	if f.s.isTransient(w) {
		return true
	}
	if f.gateOf(w, spec.Name) != "" && (!f.second || !f.obstaclesAbove(w, spec.Name, f.endsFor(spec.Name))) {
		f.skipped = true
		return true
	}
	p := f.state(w)
	i := slices.IndexFunc(w.specs, func(o api.LockSpec) bool { return o.Name == spec.Name })
	if p.enters&(1<<i) != 0 {
		return true // the existing hold determines whether others are blocked
	}
	admitted := f.second && p.admitted&(1<<i) != 0 || k.admits(spec) && f.obstaclesBelow(w, spec, f.endsFor(spec.Name))
	if admitted {
		f.admit(w, p, i)
	}
	if p.granted == 0 && (admitted || w.need > 0) {
		p.block(spec.Name)
	}
	if p.granted == 0 || !admitted {
		return p.granted > 0 && w.need > 0 // it got other names, and has left this queue
	}
	if w.converts != 0 && f.waitsForNested(w.within[0], spec.Name) != nil {
		k.add(spec.Mode, spec.Permits, spec.Limit)
		return true
	}
	if f.isOnlyWait(w) {
		return true // it gets the lock and then releases everything
	}
	f.reenter(w, spec)
	if w.need == 0 && f.waitsFor(&w.holder, spec.Name) != nil { // with need > 0 it might get another name
		k.add(spec.Mode, spec.Permits, spec.Limit)
	}
	return true
}

// isOnlyWait reports whether a waiter's holder waits for nothing else.
func (f *deadlockSearch) isOnlyWait(w *waiter) bool {
	only := f.asked.holder != w.holder
	f.s.waitsOf(&w.holder, func(other *waiter) bool {
		only = only && other == w
		return only
	})
	return only
}

// reenter admits the holder's other requests for a lock that it will hold.
func (f *deadlockSearch) reenter(w *waiter, has *api.LockSpec) {
	enter := func(other *waiter) {
		for i := range other.specs {
			if o := &other.specs[i]; other != w && o.Name == has.Name && o.Mode == has.Mode {
				p := f.state(other)
				p.enters |= 1 << i
				f.admit(other, p, i)
			}
		}
	}
	if has.Kind == api.KindSemaphore {
		return
	}
	f.s.waitsOf(&w.holder, func(other *waiter) bool {
		f.s.visitsLeft--
		enter(other)
		return f.s.visitsLeft > 0
	})
	if f.asked.holder == w.holder {
		enter(f.asked)
	}
}
