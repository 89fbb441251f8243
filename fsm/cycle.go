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
		if at = next; at == f.asked {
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
		l := f.s.lock(spec.Name)
		if p.admitted&(1<<i) != 0 || l == nil {
			continue
		}
		consider := func(by *waiter, h holder, has Mode, waits bool, since Instant) {
			if by != nil && rank(by) < best {
				best, next = rank(by), by
				link = Link{
					Name: spec.Name, Mode: spec.Mode, Waiter: f.s.party(w.holder), Blocker: f.s.party(h), Has: has, Waits: waits,
					Since: since,
				}
			}
		}
		blocks := func(mode Mode) bool { return spec.Mode != Shared || mode != Shared }
		l.holders.each(nil, func(g *grant) bool {
			f.s.visitsLeft--
			if h := g.holder(); blocks(g.mode) && g.id != w.converts {
				consider(f.waitsFor(&h, spec.Name), h, g.mode, false, g.since)
				consider(f.waitsForNested(g.ref(), spec.Name), h, g.mode, false, g.since)
			}
			return f.s.visitsLeft > 0
		})
		if w != f.asked && f.asked.converts != 0 &&
			slices.ContainsFunc(f.asked.specs, func(o LockSpec) bool { return o.Name == spec.Name }) {
			consider(f.asked, f.asked.holder, Exclusive, true, f.asked.since) // an upgrade would go to the head of the queue
		}
		f.s.walkQueue(&f.s.probe.ahead, spec.Name, func(e *queueEntry) bool {
			f.s.visitsLeft--
			ahead := f.waiters[e.waiter]
			if !e.waiter.before(&w.request) || ahead == nil || f.s.visitsLeft <= 0 {
				return false // the search stopped at an earlier waiter
			}
			switch {
			case ahead.granted == 0:
				consider(e.waiter, e.waiter.holder, e.spec.Mode, true, e.waiter.since)
			case blocks(e.spec.Mode):
				consider(f.waitsFor(&e.waiter.holder, spec.Name), e.waiter.holder, e.spec.Mode, true, e.waiter.since)
				if e.waiter.converts != 0 {
					consider(f.waitsForNested(e.waiter.within[0], spec.Name), e.waiter.holder, e.spec.Mode, true, e.waiter.since)
				}
			}
			return true
		})
	}
	return link, next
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
