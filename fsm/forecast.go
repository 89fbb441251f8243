package fsm

import (
	"math/bits"
	"slices"
)

// A forecast finds out who will be granted something if everybody who does not wait releases all that he has. It only looks at those on whom the asked one
// depends. What it finds can only become more, so that the order in which it looks does not matter.
type forecast struct {
	s     *State
	asked *waiter // a request that is not parked
	free  bool    // as if its holder, and those within whose grants it waits, did not wait for it

	waiters map[*waiter]*prospect
	queues  map[string]*waiter // the names that matter, and the last waiter that does
	todo    []string           // names to look at, again
	due     map[string]bool    // the same as todo
	order   int
	known   bool // run has ended: who was not looked at since then is in nobody's way
}

// A prospect is what is known of a waiter.
type prospect struct {
	let     uint64   // the names, by their number, that will let it in
	enters  uint64   // those of them that its holder has
	granted int      // when that was found, counted from 1; 0 is never
	blocks  []string // names to look at again then
}

func newForecast(s *State, asked *waiter, free bool) *forecast {
	return &forecast{s: s, asked: asked, free: free, waiters: make(map[*waiter]*prospect), queues: make(map[string]*waiter), due: make(map[string]bool)}
}

// run tells whether the asked one will be granted; known is false if there were too many to look at.
func (f *forecast) run() (granted, known bool) {
	p := f.prospect(f.asked)
	for len(f.todo) > 0 && p.granted == 0 && f.s.foresight > 0 {
		name := f.todo[len(f.todo)-1]
		f.todo = f.todo[:len(f.todo)-1]
		delete(f.due, name)
		f.look(name)
	}
	f.known = f.s.foresight > 0
	return p.granted > 0, f.known
}

// again has a name looked at, soon.
func (f *forecast) again(name string) {
	if !f.due[name] {
		f.due[name] = true
		f.todo = append(f.todo, name)
	}
}

// prospect returns that of a waiter. All its names matter from then on.
func (f *forecast) prospect(w *waiter) *prospect {
	p := f.waiters[w]
	if p != nil {
		return p
	}
	p = new(prospect)
	f.waiters[w] = p
	if f.s.isEnding(w) { // nobody waits for it
		f.order++
		p.granted = f.order
		return p
	}
	f.s.foresight -= len(w.wants)
	for i := range w.wants {
		want := &w.wants[i]
		if l := f.s.lock(want.Name); l != nil && f.s.reenters(l, &w.holder, want.Mode) {
			p.enters |= 1 << i
			f.let(w, p, i)
		} else if last := f.queues[want.Name]; last == nil || last.before(&w.request) {
			f.queues[want.Name] = w
			f.again(want.Name)
		}
	}
	return p
}

// block notes a name to look at again. Mostly it was the last one, too, if it was there before.
func (p *prospect) block(name string) {
	if n := len(p.blocks); n == 0 || p.blocks[n-1] != name {
		p.blocks = append(p.blocks, name)
	}
}

// let notes that a name will let a waiter in.
func (f *forecast) let(w *waiter, p *prospect, name int) {
	p.let |= 1 << name
	if bits.OnesCount64(p.let) >= w.needed(len(w.wants)) && p.granted == 0 {
		f.order++
		p.granted = f.order
		for _, name := range p.blocks {
			f.again(name)
		}
		p.blocks = nil
	}
}

// kept is what is never released of a name.
type kept struct {
	exclusive, shared bool
	permits           uint64
	limit             Permits // the smallest of a semaphore's holders; 0 if it has none
}

func (k *kept) add(mode Mode, permits, limit Permits) {
	k.exclusive = k.exclusive || mode == Exclusive
	k.shared = k.shared || mode == Shared
	k.permits += uint64(permits)
	if limit > 0 && (k.limit == 0 || limit < k.limit) {
		k.limit = limit
	}
}

func (k *kept) admits(w *LockSpec) bool {
	if w.Kind == KindSemaphore {
		return k.permits == 0 || k.permits+uint64(w.Permits) <= uint64(min(k.limit, w.Limit))
	}
	return !k.exclusive && (!k.shared || w.Mode == Shared)
}

// look follows the queue of a name, from its head until somebody is not let in: nobody overtakes him.
func (f *forecast) look(name string) {
	l, k, open := f.s.lock(name), kept{}, true
	if l != nil {
		converted, to := f.converted(name)
		l.holders.each(nil, func(g *grant) bool {
			if f.s.foresight--; (g.id != converted || g.mode == to) && !f.ends(g, name) {
				k.add(g.mode, g.permits, g.limit)
			}
			return f.s.foresight > 0
		})
		last := f.queues[name]
		open = f.asked.converts == 0 || f.passAsked(name, &k)
		f.s.walkQueue(&f.s.probe.ahead, name, func(e *queueEntry) bool {
			if f.s.foresight--; !open || last.before(&e.waiter.request) || f.s.foresight <= 0 {
				return false
			}
			open = f.pass(e.waiter, e.want, &k)
			return open
		})
	}
	if open && f.asked.converts == 0 {
		f.passAsked(name, &k)
	}
}

// passAsked is pass for the asked one, which is in no queue yet.
func (f *forecast) passAsked(name string, k *kept) (open bool) {
	i := slices.IndexFunc(f.asked.wants, func(w LockSpec) bool { return w.Name == name })
	return i < 0 || f.s.foresight > 0 && f.pass(f.asked, &f.asked.wants[i], k)
}

// converted is the grant that the first in the queue of a name is to convert, and to what; 0 if there is none.
func (f *forecast) converted(name string) (id GrantID, to Mode) {
	i := slices.IndexFunc(f.asked.wants, func(w LockSpec) bool { return w.Name == name })
	if f.asked.converts != 0 && i >= 0 {
		return f.asked.converts, f.asked.wants[i].Mode
	}
	f.s.walkQueue(&f.s.probe.ahead, name, func(e *queueEntry) bool { id, to = e.waiter.converts, e.want.Mode; return false })
	return id, to
}

// pass tells whether those behind a waiter have their turn, too.
func (f *forecast) pass(w *waiter, want *LockSpec, k *kept) bool {
	if f.s.isEnding(w) {
		return true
	}
	p := f.prospect(w)
	i := slices.IndexFunc(w.wants, func(o LockSpec) bool { return o.Name == want.Name })
	if p.enters&(1<<i) != 0 {
		return true // its holder has the name, and blocks it or not
	}
	admitted := k.admits(want)
	if admitted {
		f.let(w, p, i)
	}
	if p.granted == 0 && (admitted || w.need > 0) {
		p.block(want.Name)
	}
	if p.granted == 0 || !admitted {
		return p.granted > 0 && w.need > 0 // it has others, and waits here no more
	}
	if w.converts != 0 && f.waitsForNested(w.within[0], want.Name) != nil {
		k.add(want.Mode, want.Permits, want.Limit)
		return true
	}
	if f.isOnlyWait(w) {
		return true // whoever has one gets it, and releases all
	}
	f.reenter(w, want)
	if w.need == 0 && f.waitsFor(&w.holder, want.Name) != nil { // who does not need all may keep another one: that would be a false alarm
		k.add(want.Mode, want.Permits, want.Limit)
	}
	return true
}

// isOnlyWait tells whether a waiter's holder waits for nothing else.
func (f *forecast) isOnlyWait(w *waiter) bool {
	only := f.asked.holder != w.holder
	f.s.waitsOf(&w.holder, func(other *waiter) bool {
		only = only && other == w
		return only
	})
	return only
}

// reenter lets in the holder's other requests for a lock that it will have.
func (f *forecast) reenter(w *waiter, has *LockSpec) {
	enter := func(other *waiter) {
		for i := range other.wants {
			if o := &other.wants[i]; other != w && o.Name == has.Name && o.Mode == has.Mode {
				p := f.prospect(other)
				p.enters |= 1 << i
				f.let(other, p, i)
			}
		}
	}
	if has.Kind != KindLock {
		return
	}
	f.s.waitsOf(&w.holder, func(other *waiter) bool {
		f.s.foresight--
		enter(other)
		return f.s.foresight > 0
	})
	if f.asked.holder == w.holder {
		enter(f.asked)
	}
}

// ends tells whether a grant will be released. If not yet, its name is looked at again when what it waits for is granted.
func (f *forecast) ends(g *grant, name string) bool {
	h := g.holder()
	return f.waitsFor(&h, name) == nil && f.waitsForNested(g.ref(), name) == nil
}

// waitsFor returns a waiter that keeps a holder from going on; nil if there is none.
func (f *forecast) waitsFor(h *holder, name string) (blocked *waiter) {
	if h.kind == holderValue || h.kind == holderNobody {
		return nil // they never wait
	}
	if f.asked.holder == *h && f.isBlocked(f.asked, name) {
		return f.asked
	}
	f.s.waitsOf(h, func(w *waiter) bool {
		if f.s.foresight--; f.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && f.s.foresight > 0
	})
	return blocked
}

// waitsForNested returns a waiter that keeps a grant from being released because it waits within it; nil if there is none.
func (f *forecast) waitsForNested(ref GrantRef, name string) (blocked *waiter) {
	if slices.Contains(f.asked.within, ref) && f.isBlocked(f.asked, name) {
		return f.asked
	}
	f.s.waitsWithin(ref, func(w *waiter) bool {
		if f.s.foresight--; f.isBlocked(w, name) {
			blocked = w
		}
		return blocked == nil && f.s.foresight > 0
	})
	return blocked
}

func (f *forecast) isBlocked(w *waiter, name string) bool {
	if w == f.asked && f.free {
		return false
	}
	if f.known {
		p := f.waiters[w]
		return p != nil && p.granted == 0
	}
	p := f.prospect(w)
	if p.granted == 0 {
		p.block(name)
	}
	return p.granted == 0
}
