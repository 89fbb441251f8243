package fsm

import (
	"fmt"
	"slices"
)

// A Link is one edge of a wait-for cycle: Waiter wants Name, which Blocker holds or requested
// first. Blocker is the next link's Waiter, or keeps the lock until that wait ends.
type Link struct {
	Name    string
	Mode    Mode // requested by the waiter
	Waiter  Party
	Blocker Party
	Has     Mode    // held or requested by the blocker
	Waits   bool    // the blocker is not a holder, but is ahead in the queue
	Since   Instant // when the blocker acquired the name or started waiting
}

// A Party is the public description of a holder.
type Party struct {
	Session SessionID // ReservedSession if it has none
	Label   string    // of the session
	Owner   string
}

// String describes the link in a sentence.
func (l Link) String() string {
	if l.Name == "" {
		return "blocked at a lock that you have no right to read"
	}
	how := map[Mode]string{Exclusive: "", Shared: " (shared)", Counted: " (permits)"}
	if l.Waits {
		return fmt.Sprintf("%s waits for %q%s, and %s%s is ahead of it in the queue",
			l.Waiter, l.Name, how[l.Mode], l.Blocker, how[l.Has])
	}
	return fmt.Sprintf("%s waits for %q%s, held by %s%s", l.Waiter, l.Name, how[l.Mode], l.Blocker, how[l.Has])
}

// String names a party by its label and owner, or by its session.
func (p Party) String() string {
	switch {
	case p.Label != "" && p.Owner != "":
		return p.Label + " (" + p.Owner + ")"
	case p.Label != "" || p.Owner != "":
		return p.Label + p.Owner
	case p.Session == ReservedSession:
		return "a client without a session"
	}
	return "session " + p.Session.String()
}

func (c *content) party(h holder) Party {
	p := Party{Session: h.session, Owner: h.shown()}
	if ss, found := c.sessions.Get(&session{id: h.session}); found {
		p.Label = ss.label
	} else {
		p.Label = c.endedLabel(h.session)
	}
	return p
}

// cycle returns the path from the new request back to itself. free is a search in which no holder
// waits for that request, so every waiter in the cycle is granted, each because of an earlier one.
// Following the grants backward therefore terminates.
func (f *deadlockSearch) cycle(free *deadlockSearch) []Link {
	var links []Link
	for at := f.asked; at != nil && len(links) < linksMax; {
		link, next := f.blockerOf(at, free)
		if link.Name == "" {
			break
		}
		links = append(links, link)
		at = next
		if at == f.asked {
			break
		}
	}
	return links
}

// blockerOf finds why a waiter is not granted: a name that blocks it, and the party responsible.
func (f *deadlockSearch) blockerOf(w *waiter, free *deadlockSearch) (link Link, next *waiter) {
	rank := func(o *waiter) int {
		if o == f.asked {
			return 0
		}
		if p := free.waiters[o]; p != nil && p.granted > 0 {
			return p.granted
		}
		return deadlockVisitsMax + 1
	}
	best := rank(w)
	if w == f.asked {
		best = deadlockVisitsMax + 1
	}
	p := f.state(w)
	for i := range w.specs {
		spec := &w.specs[i]
		if p.admitted&(1<<i) != 0 {
			continue
		}
		consider := func(by *waiter, o obstacle) {
			if by != nil && rank(by) < best {
				best, next, link = rank(by), by, o.link(&f.s.content, w, spec.Mode)
			}
		}
		considerKeeper := func(o obstacle) bool { consider(f.keeper(o, spec.Name), o); return true }
		f.obstaclesAbove(w, spec.Name, considerKeeper)
		f.obstaclesBelow(w, spec, considerKeeper)
		if l := f.s.lock(spec.Name); l != nil {
			f.blockersIn(l, w, spec, consider)
		}
	}
	return link, next
}

// blockersIn calls consider for each hold and waiter of a lock that might block w, with a waiter
// that keeps it in place, or nil.
func (f *deadlockSearch) blockersIn(l *lock, w *waiter, spec *LockSpec, consider func(*waiter, obstacle)) {
	blocks := func(mode Mode) bool { return spec.Mode != Shared || mode != Shared }
	l.holders.each(nil, func(g *grant) bool {
		f.s.visitsLeft--
		if blocks(g.mode) && g.id != w.converts {
			consider(f.waitsForHolder(g, spec.Name), obstacle{hold: g})
			consider(f.waitsForNested(g.ref(), spec.Name), obstacle{hold: g})
		}
		return f.s.visitsLeft > 0
	})
	if w != f.asked && f.asked.converts != 0 &&
		slices.ContainsFunc(f.asked.specs, func(o LockSpec) bool { return o.Name == spec.Name }) {
		upgrade := &queueEntry{waiter: f.asked, spec: &LockSpec{Name: spec.Name, Mode: Exclusive}}
		consider(f.asked, obstacle{entry: upgrade}) // it would go to the head of the queue
	}
	stopped := f.gateOf(w, spec.Name) != ""
	f.s.walkQueue(&f.s.probe.ahead, spec.Name, func(e *queueEntry) bool {
		f.s.visitsLeft--
		ahead, o := f.waiters[e.waiter], obstacle{entry: e}
		switch {
		case !e.waiter.before(&w.request) || f.s.visitsLeft <= 0:
			return false
		case e.waiter.awaitsRecall: // the search has passed it
		case f.gateOf(e.waiter, spec.Name) != "" && (!stopped || ahead == nil):
		case ahead == nil:
			return false // the search stopped at an earlier waiter
		case ahead.granted == 0:
			consider(e.waiter, o)
		case blocks(e.spec.Mode):
			consider(f.waitsFor(&e.waiter.holder, spec.Name), o)
			if e.waiter.converts != 0 {
				consider(f.waitsForNested(e.waiter.within[0], spec.Name), o)
			}
		}
		return true
	})
}

// EncodeLinks returns the Result.Body of a StatusDeadlock.
func EncodeLinks(links []Link) string {
	x := coder[[]byte]{}
	codeLinks(&x, &links)
	return string(x.out)
}

// DecodeLinks returns the cycle of a StatusDeadlock, starting and ending at the rejected request.
func DecodeLinks(body string) (links []Link, ok bool) {
	x := coder[[]byte]{in: []byte(body), reads: true}
	codeLinks(&x, &links)
	return links, !x.bad && len(x.in) == 0 && len(links) > 0
}

func codeLinks(x *coder[[]byte], links *[]Link) {
	for i := range length(x, links, linksMax) {
		l := &(*links)[i]
		x.text(&l.Name, NameSizeMax)
		number(x, &l.Mode)
		l.Waiter.code(x)
		l.Blocker.code(x)
		number(x, &l.Has)
		x.flag(&l.Waits)
		number(x, &l.Since)
	}
}

func (p *Party) code(x *coder[[]byte]) {
	number(x, &p.Session)
	x.text(&p.Label, LabelSizeMax)
	x.text(&p.Owner, ShownSizeMax)
}
