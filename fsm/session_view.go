package fsm

import "math"

// A SessionView is what one session holds and waits for, for a process that resumes it.
type SessionView struct {
	Session     SessionID
	Incarnation Incarnation
	Seen        EventID // the last acknowledged event
	Label       string
	TTL         Duration
	Expires     Duration // until the session ends without a renewal
	Grants      []GrantView
	Waits       []WaitView
}

// A GrantView is one grant of a session, which may have several names.
type GrantView struct {
	Grant GrantID
	Seq   Seq // of the acquire; 0 if another session has sent it on behalf of this one
	Owner string
	Until Instant // when its MaxHold ends; 0 is never
	Since Instant // see Result.Since
	Names []HeldView
}

// A HeldView is one name of a grant. They are sorted by name, not in the order of the
// acquire's wants.
type HeldView struct {
	LockSpec
	Token Token
}

// A WaitView is an acquire that waits.
type WaitView struct {
	Seq      Seq
	Owner    string
	Specs    []LockSpec
	Need     uint32  // see Command.Need
	Converts GrantID // see Command.Converts
	MaxHold  Duration
	MinHold  Duration
	Waiting  Duration
	Deadline Instant // when the wait times out; 0 is never
}

// LabelOf is the label of a session; "" if there is none (any more).
func (v *View) LabelOf(id SessionID) string {
	if ss, found := v.sessions.Get(&session{id: id}); found {
		return ss.label
	}
	return ""
}

// Session returns a page of what a session holds and waits for: at most limit grants with
// greater numbers than afterGrant, then waits with greater numbers than afterWait. more
// tells whether there are others. found is false if there is no such session.
func (v *View) Session(id SessionID, afterGrant GrantID, afterWait Seq, limit int) (page SessionView, more, found bool) {
	if page, found = v.sessionHead(id); !found {
		return page, false, false
	}
	if page.Grants, more = v.grantsOf(id, afterGrant, limit); !more {
		page.Waits, more = v.waitsOf(id, afterWait, limit-len(page.Grants), math.MaxInt)
	}
	return page, more, true
}

// sessionHead is a session without what it holds and waits for.
func (v *View) sessionHead(id SessionID) (page SessionView, found bool) {
	ss, found := v.sessions.Get(&session{id: id})
	if !found || id == ReservedSession {
		return SessionView{}, false
	}
	return SessionView{
		Session: id, Incarnation: ss.incarnation, Seen: ss.seen, Label: ss.label,
		TTL: ss.ttl, Expires: ss.deadline.Sub(v.now),
	}, true
}

// grantsOf returns the first limit grants of a session after one. more reports whether others follow.
func (v *View) grantsOf(id SessionID, after GrantID, limit int) (page []GrantView, more bool) {
	for g := range from(v.grants, &grant{session: id, id: after + 1}) {
		if g.session != id {
			break
		}
		last := len(page) - 1
		if last < 0 || page[last].Grant != g.id {
			if len(page) >= limit {
				return page, true
			}
			page = append(page, GrantView{Grant: g.id, Seq: g.seq, Owner: g.owner, Until: g.until, Since: g.basis()})
			last++
		}
		page[last].Names = append(page[last].Names, v.heldView(g))
	}
	return page, false
}

// waitsOf returns the first limit waits of a session after one, out of those that it has sent, of
// which it visits at most visits. more reports whether others follow.
func (v *View) waitsOf(id SessionID, after Seq, limit, visits int) (page []WaitView, more bool) {
	for w := range from(v.parked, &waiter{request: request{sender: id, seq: after + 1}}) {
		visits--
		switch {
		case w.sender != id:
			return page, false
		case visits < 0:
			return page, true
		case w.session != id: // on behalf of another session
			continue
		case len(page) >= limit:
			return page, true
		}
		page = append(page, WaitView{
			Seq: w.seq, Owner: w.owner, Specs: w.wants, Need: w.need, Converts: w.converts, MaxHold: w.maxHold, MinHold: w.minHold,
			Waiting: v.now.Sub(w.since), Deadline: w.deadline,
		})
	}
	return page, false
}

// Proves tells whether secret, a hash as in commands, is that of the session.
func (v *View) Proves(id SessionID, secret Secret) bool {
	ss, found := v.sessions.Get(&session{id: id})
	return found && id != ReservedSession && ss.secret == secret
}

func (v *View) heldView(g *grant) HeldView {
	l, _ := v.locks.Get(&lock{name: g.name})
	return HeldView{
		LockSpec: LockSpec{Name: g.name, Kind: l.kind, Mode: g.mode, Permits: g.permits, Limit: g.limit},
		Token:    g.token,
	}
}
