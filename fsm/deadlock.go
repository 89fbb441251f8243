package fsm

import (
	"encoding/binary"
	"slices"
)

// A deadlock is a request that waits for its own holder: for what the holder has, or for somebody who in turn waits for that.
//
// Whoever waits keeps what he has, and whoever does not wait will release it. So a state is judged by letting everybody who does not wait release everything, and
// granting what is free by the rules of the queues, until nothing changes: those who are left wait for ever. That finds exactly what a
// program can run into, whatever the modes and however many names, semaphores and queues the circle goes through. A time
// limit is no way out: who gives up has failed.
//
// The request that would close a circle is refused, and nobody else: all that were there before can go on. It is judged before it waits.
//
// Who waits? A holder is an owner in a session. A client may acquire something as part of what it does under a grant, also as another
// owner or in another session: Command.Within has such grants, and they are kept until the acquire has ended.

// A GrantRef names a grant to others than its session. Without the right proof it names nothing: nobody but who has it from the holder can say that something
// is within it, and in another cluster, where the numbers are those of others, it is no grant.
type GrantRef struct {
	Session SessionID
	Grant   GrantID
	Proof   uint64 // see Secret.Proof; without a session, Command.Proof of the acquire
}

// Proof is what a GrantRef has of the session's secret, of which s is the SHA-256.
func (s Secret) Proof() uint64 { return binary.LittleEndian.Uint64(s[:8]) }

// proven returns the references that are right, without what proves that.
func (s *State) proven(refs []GrantRef) (all []GrantRef) {
	for _, ref := range refs {
		if ss := s.session(ref.Session); ss != nil && ss.id != ReservedSession && ss.secret.Proof() == ref.Proof {
			all = append(all, GrantRef{Session: ref.Session, Grant: ref.Grant})
		}
	}
	return all
}

func (g *grant) ref() GrantRef { return GrantRef{Session: g.session, Grant: g.id} }

// A nestedWait is a waiter, listed by one of the grants within which it waits.
type nestedWait struct {
	GrantRef
	waiter *waiter
}

func nestedLess(a, b nestedWait) bool {
	switch {
	case a.Session != b.Session:
		return a.Session < b.Session
	case a.Grant != b.Grant:
		return a.Grant < b.Grant
	default:
		return a.waiter.turn < b.waiter.turn
	}
}

// deadlock tells whether a request would close a circle if it waited, unless it does not want to know. circle is nil if it takes too long to say which.
func (s *State) deadlock(r *request, c *Command, blocked bool) (circle []Link, closes bool) {
	if r.converts != 0 {
		if circle = s.opposed(r, c.Specs); circle != nil {
			return circle, true
		}
	}
	if c.Detect && blocked {
		return s.closes(*r, c.Specs)
	}
	return nil, false
}

// closes tells whether a request would close a circle if it waited, and which; not if that takes too long to find out.
func (s *State) closes(r request, wants []LockSpec) (circle []Link, closes bool) {
	defer func() {
		if s.foresight <= 0 && !closes {
			s.unchecked++
		}
	}()
	if s.foresight <= 0 || s.isCopy(keyOf{r.session, r.key}) || !s.mayClose(&r, wants) {
		return nil, false
	}
	w := &waiter{request: r, wants: wants, since: s.now}
	stuck := newForecast(s, w, false)
	if granted, known := stuck.run(); granted || !known {
		return nil, false
	}
	// It waits for ever. If it does so although its holder releases everything, then because of others. After a conversion, that can include the
	// grant whose place it was to take, unless others keep that.
	anew := *w
	anew.converts = 0
	asks := []*waiter{&anew}
	if r.converts != 0 {
		asks = append(asks, w)
	}
	for _, as := range asks {
		free := newForecast(s, as, true)
		if granted, known := free.run(); granted && known {
			return stuck.circle(free), true
		}
	}
	return nil, false
}

// searched is how many holders and waiters were visited in this entry to find deadlocks.
type searched struct {
	all   int
	by    map[*identity]int // for the requests of each identity; never iterated
	of    *identity         // of the present command
	limit int               // that of the present command
}

// allowSearch limits the search for deadlocks of a command. A client that uses up what is for all leaves each other identity a share, or the requests of
// others would wait unchecked.
func (s *State) allowSearch(c *Command) {
	n := &s.searched
	n.limit = foresightMax - n.all
	if n.of = nil; c.Op == OpAcquire && c.Detect {
		if ss := s.session(c.Session); ss != nil {
			n.of = ss.identity
		}
		n.limit = max(n.limit, foresightShare-n.by[n.of])
	}
	s.foresight = n.limit
}

// countSearch counts what the command has visited.
func (s *State) countSearch() {
	if visited := s.searched.limit - s.foresight; visited > 0 {
		s.searched.all += visited
		s.searched.by[s.searched.of] += visited
		s.steps += visited
	}
}

// Unchecked is how many requests of the last entry may have closed a circle, which would have taken too long to find out.
func (s *State) Unchecked() uint64 { return s.unchecked }

// mayClose tells whether a request could be in a circle: somebody wants what its holder has, or will have before. Mostly nobody does, which is cheap to see.
func (s *State) mayClose(r *request, wants []LockSpec) bool {
	may, seen := false, 0
	s.waitsOf(&r.holder, func(*waiter) bool { may = true; return false })
	check := func(g *grant) {
		s.foresight--
		may = may || s.lock(g.name).waiting > 0 || slices.ContainsFunc(wants, func(w LockSpec) bool { return w.Name == g.name })
	}
	for g := range from(s.grants, &grant{session: r.session}) {
		if seen++; may || g.session != r.session || seen > ownGrantsMax {
			may = may || g.session == r.session
			break
		}
		if g.kind == r.kind && g.owner == r.owner {
			check(g)
		}
	}
	for _, ref := range r.within {
		if may || s.foresight <= 0 {
			break
		}
		for _, g := range s.namesOf(ref.Session, ref.Grant) {
			check(g)
		}
	}
	return may && s.foresight > 0
}

// waitsOf visits the waits of a holder, once for each name, until visit returns false.
func (s *State) waitsOf(h *holder, visit func(*waiter) bool) {
	p := &s.probe.waits
	p.want.Name, p.waiter.holder, p.waiter.turn = "", *h, 0
	p.entry = queueEntry{waiter: &p.waiter, want: &p.want}
	s.ownerQueues.AscendGreaterOrEqual(&p.entry, func(e *queueEntry) bool { return e.waiter.holder == *h && visit(e.waiter) })
}

// nest lists a waiter by the grants within which it waits.
func (s *State) nest(w *waiter) {
	for _, ref := range w.within {
		s.nested.ReplaceOrInsert(nestedWait{ref, w})
	}
}

// waitsWithin visits the waits within a grant, until visit returns false.
func (s *State) waitsWithin(ref GrantRef, visit func(*waiter) bool) {
	if s.nested.Len() > 0 {
		s.nested.AscendGreaterOrEqual(nestedWait{ref, &waiter{}}, func(n nestedWait) bool { return n.GrantRef == ref && visit(n.waiter) })
	}
}
