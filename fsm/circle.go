package fsm

import (
	"fmt"
	"slices"
)

// A Link is a part of a deadlock: Waiter wants Name, which Blocker has, or wanted before. The
// Blocker is the next link's Waiter, or keeps the lock until that has ended.
type Link struct {
	Name    string
	Mode    Mode // in which the waiter wants it
	Waiter  Party
	Blocker Party
	Has     Mode    // in which the blocker has or wants it
	Waits   bool    // the blocker does not have it: it is ahead in the queue
	Since   Instant // when the blocker got it, or began to wait
}

// A Party is a holder, as others see it.
type Party struct {
	Session SessionID // ReservedSession if it has none
	Label   string    // of the session
	Owner   string
}

// String is the link in a sentence.
func (l Link) String() string {
	if l.Name == "" {
		return "others are in the way, at a lock that you may not see"
	}
	how := map[Mode]string{Exclusive: "", Shared: " (shared)", Counted: " (permits)"}
	if l.Waits {
		return fmt.Sprintf("%s waits for %q%s, and %s%s is before it in the queue", l.Waiter, l.Name, how[l.Mode], l.Blocker, how[l.Has])
	}
	return fmt.Sprintf("%s waits for %q%s, which %s has%s", l.Waiter, l.Name, how[l.Mode], l.Blocker, how[l.Has])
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

// circle returns the way from the asked one back to it. free is a forecast in which nobody waits
// for it, and all in the circle are granted: each because somebody was before, so that the way from
// one to an earlier one has an end.
func (f *forecast) circle(free *forecast) []Link {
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

// blockerOf finds out why a waiter is not granted: the first name that does not let it in, and who is the reason.
func (f *forecast) blockerOf(w *waiter, free *forecast) (link Link, next *waiter) {
	rank := func(o *waiter) int {
		if o == f.asked {
			return 0
		}
		if p := free.waiters[o]; p != nil && p.granted > 0 {
			return p.granted
		}
		return foresightMax + 1
	}
	best := rank(w)
	if w == f.asked {
		best = foresightMax + 1
	}
	p := f.prospect(w)
	for i := range w.wants {
		want := &w.wants[i]
		l := f.s.lock(want.Name)
		if p.let&(1<<i) != 0 || l == nil {
			continue
		}
		consider := func(by *waiter, h holder, has Mode, waits bool, since Instant) {
			if by != nil && rank(by) < best {
				best, next = rank(by), by
				link = Link{Name: want.Name, Mode: want.Mode, Waiter: f.s.party(w.holder), Blocker: f.s.party(h), Has: has, Waits: waits, Since: since}
			}
		}
		blocks := func(mode Mode) bool { return want.Mode != Shared || mode != Shared }
		l.holders.each(nil, func(g *grant) bool {
			f.s.foresight--
			if h := g.holder(); blocks(g.mode) && g.id != w.converts {
				consider(f.waitsFor(&h, want.Name), h, g.mode, false, g.since)
				consider(f.waitsForNested(g.ref(), want.Name), h, g.mode, false, g.since)
			}
			return f.s.foresight > 0
		})
		if w != f.asked && f.asked.converts != 0 && slices.ContainsFunc(f.asked.wants, func(o LockSpec) bool { return o.Name == want.Name }) {
			consider(f.asked, f.asked.holder, Exclusive, true, f.asked.since) // it would be before all others
		}
		f.s.walkQueue(&f.s.probe.ahead, want.Name, func(e *queueEntry) bool {
			f.s.foresight--
			ahead := f.waiters[e.waiter]
			if !e.waiter.before(&w.request) || ahead == nil || f.s.foresight <= 0 {
				return false // whoever comes next was not looked at, because of somebody before
			}
			switch {
			case ahead.granted == 0:
				consider(e.waiter, e.waiter.holder, e.want.Mode, true, e.waiter.since)
			case blocks(e.want.Mode):
				consider(f.waitsFor(&e.waiter.holder, want.Name), e.waiter.holder, e.want.Mode, true, e.waiter.since)
				if e.waiter.converts != 0 {
					consider(f.waitsForNested(e.waiter.within[0], want.Name), e.waiter.holder, e.want.Mode, true, e.waiter.since)
				}
			}
			return true
		})
	}
	return link, next
}

// EncodeLinks is the Result.Body of a StatusDeadlock.
func EncodeLinks(links []Link) string {
	x := coder[[]byte]{}
	codeLinks(&x, &links)
	return string(x.out)
}

// DecodeLinks returns the circle of a StatusDeadlock, from the refused request back to it.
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
