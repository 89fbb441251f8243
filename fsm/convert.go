package fsm

import "slices"

// A client can change how it holds what it has: a writer becomes a reader (a downgrade), or the reverse (an upgrade). That is an OpAcquire of the same names, with
// Command.Converts, the grant that it takes the place of. In between, nobody else has the lock.
//
// An upgrade must wait until the other readers are gone. It waits before everybody who has nothing yet: those wait for its own hold anyway. So there can be
// one for each lock: the second reader who wants to write would wait for the first, and the first for him. He gets StatusDeadlock.
//
// The grant gets a new number, so that a late release of the old one ends nothing. If the client of an upgrade gives up, and it was granted already, the old grant is
// back. (That of a downgrade cannot be: others may read by then.)

// A former is what a grant was before its upgrade.
type former struct {
	id    GrantID
	seq   Seq
	mode  Mode
	token Token
}

// convertible checks that a request can take the place of the grant that it names. The request's holder is that of the grant then.
func (s *State) convertible(r *request, c *Command) Result {
	rows := s.entitled(r.session, c.Converts, c.Proof)
	if len(rows) == 0 || rows[0].kind != holderClient {
		return Result{Status: StatusNotHeld}
	}
	if len(rows) != len(c.Specs) {
		return Result{Status: StatusInvalid}
	}
	for i := range c.Specs {
		w := &c.Specs[i]
		at := slices.IndexFunc(rows, func(g *grant) bool { return g.name == w.Name })
		switch {
		case at < 0:
			return Result{Status: StatusInvalid, Position: uint32(i + 1)}
		case rows[at].mode == Counted:
			return Result{Status: StatusKindConflict, Position: uint32(i + 1)}
		case rows[at].mode != w.Mode && rows[at].depth() > 1: // the others would have another mode than they asked for
			return Result{Status: StatusModeConflict, Position: uint32(i + 1)}
		}
	}
	r.owner, r.converts = rows[0].owner, c.Converts
	r.within = append([]GrantRef{rows[0].ref()}, r.within[max(0, len(r.within)-WithinMax+1):]...) // it is kept meanwhile
	return Result{}
}

// converts tells whether one name of a grant, of whose hold g is the first, can be converted now.
func (s *State) converts(l *lock, g *grant, to Mode) bool {
	return g.mode == to || g.depth() == 1 && (to == Shared || l.holds == 1)
}

// opposed returns the circle that an upgrade would close with another one which waits; nil if none does.
func (s *State) opposed(r *request, wants []LockSpec) (links []Link) {
	for i := range wants {
		w := &wants[i]
		s.walkQueue(&s.probe.outer, w.Name, func(e *queueEntry) bool {
			if o := e.waiter; o.converts != 0 && o.converts != r.converts {
				me, other := s.party(r.holder), s.party(o.holder)
				links = []Link{
					{Name: w.Name, Mode: w.Mode, Waiter: me, Blocker: other, Has: Shared, Since: o.since},
					{Name: w.Name, Mode: e.want.Mode, Waiter: other, Blocker: me, Has: Shared, Since: s.now},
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

// convert gives a grant another number, and the modes of wants.
func (s *State) convert(r *request, wants []LockSpec) Result {
	s.lastGrant++
	now := former{id: s.lastGrant}
	if r.sender == r.session {
		now.seq = r.seq
	}
	s.exchange(r.session, r.converts, func(g *grant) former {
		f := now
		w := wants[slices.IndexFunc(wants, func(w LockSpec) bool { return w.Name == g.name })]
		if f.mode, f.token = w.Mode, g.token; g.mode == Shared && w.Mode == Exclusive {
			f.token = s.newToken(g.session) // greater than those of the other readers
		}
		return f
	}, r.key, wants[0].Mode == Exclusive)
	result := Result{Status: StatusOK, Grant: now.id, Count: 1}
	if r.sender != r.session && r.session != ReservedSession {
		result.Session = r.session
	}
	var rest []byte
	rows := s.namesOf(r.session, now.id)
	for i := range wants {
		g := rowNamed(rows, &wants[i])
		if result.Until = g.until; i == 0 {
			result.Token = g.token
		} else {
			rest = g.token.append(rest)
		}
	}
	result.Rest = Tokens(rest)
	return result
}

// undo ends a grant that its client never had. After an upgrade, the client has what it had before. It returns what endGrant does.
func (s *State) undo(g *grant) (left uint32) {
	if g.former == nil {
		return s.endGrant(g, StatusAbandoned)
	}
	names, depth := 0, uint32(0)
	s.exchange(g.session, g.id, func(g *grant) former {
		f := *g.former
		if names, depth = names+1, g.depth(); depth > 1 {
			f.mode, f.token = g.mode, g.token // its owner has entered again, as a writer
		}
		return f
	}, Nonce{}, false) // the request with the key of before is over, since its client has had the answer
	if names > 1 {
		return 0
	}
	return depth
}

// renounce is called when the grant that a client releases is not there. If an upgrade has taken its place, the client may have had no answer to that, and nothing must
// be left when the upgrade is undone. (A client with a session of its own waits until that has happened.)
func (s *State) renounce(ss *session, c *Command) {
	to, refusal := s.holderOf(ss, c)
	if c.Behalf == BehalfSelf || refusal.Status != 0 {
		return
	}
	l := s.lock(c.Specs[0].Name)
	if l == nil || l.holders.one == nil {
		return
	}
	g := l.holders.one
	if g.session != to.id || g.former == nil || g.former.id != c.Grant || g.proof != c.Proof {
		return
	}
	for _, row := range s.namesOf(g.session, g.id) {
		later, changed := *row, *row.terms              // row may be in a View
		changed.left = max(changed.left, changed.least) // the client had what was before
		changed.former = nil
		later.era, later.terms = s.era, changed.keep()
		s.replaceGrant(&later)
	}
}

// exchange replaces the names of a grant by others of the same holder, with this idempotency key. If undoable, they remember what they were.
func (s *State) exchange(id SessionID, old GrantID, becomes func(*grant) former, key Nonce, undoable bool) {
	rows := slices.Clone(s.namesOf(id, old))
	first, next := rows[0], GrantRef{Session: id}
	s.timers.remove(first.timer)
	s.endKey(first)
	var timer *timer
	for _, g := range rows {
		f := becomes(g)
		next.Grant = f.id
		if timer == nil && g.until > 0 {
			timer = s.timers.add(g.until, timerGrant, uint64(f.id), id)
		}
		later, changed := *g, *g.terms // g may be in a View
		if changed.former = nil; undoable {
			changed.former = &former{g.id, g.seq, g.mode, g.token}
		}
		changed.key = key
		later.era, later.id, later.seq, later.mode, later.token, later.timer, later.terms = s.era, f.id, f.seq, f.mode, f.token, timer, changed.keep()
		s.noteGrant(ChangeEnded, g, StatusOK)
		s.grants.Delete(g)
		s.grants.ReplaceOrInsert(&later)
		s.indexGrant(&later)
		l := s.ownLock(s.lock(g.name))
		l.holders.remove(g)
		l.holders.put(&later)
		if l.holds == 1 {
			l.mode = later.mode
		}
		if key != (Nonce{}) {
			s.keys[later.keyOf()] = f.id
		}
		s.noteGrant(ChangeGranted, &later, StatusOK)
		s.updateReentries(l, later.holder())
		s.wakeQueue(g.name)
		s.wakeOwner(&later) // who may have waited for it in the mode that it has now
	}
	s.endConversions(first.name, first.ref(), key)
	s.moveNested(first.ref(), next)
}

// moveNested has those who wait within a grant wait within that which has taken its place. There can be a million. If it takes too long, a deadlock may not be found.
func (s *State) moveNested(from, to GrantRef) {
	var all []*waiter
	s.waitsWithin(from, func(w *waiter) bool {
		if s.foresight -= changeSteps * (len(w.within) + len(w.wants)); s.foresight > 0 {
			all = append(all, w)
		}
		return s.foresight > 0
	})
	for _, w := range all {
		s.dequeue(w)
		moved := *w // a View may have w
		moved.within = slices.Clone(w.within)
		for i := range moved.within {
			if moved.within[i] == from {
				moved.within[i] = to
			}
		}
		s.enqueue(&moved)
	}
}

// endConversions refuses the conversions of a grant that has ended. They are the first in the queue of its name. If a conversion with an
// idempotency key has replaced the grant, answerCopies gives its result to the other copies.
func (s *State) endConversions(name string, of GrantRef, by Nonce) {
	var all []*waiter
	s.walkQueue(&s.probe.outer, name, func(e *queueEntry) bool {
		if w := e.waiter; w.converts == of.Grant && w.session == of.Session && (by == Nonce{} || w.key != by) {
			all = append(all, w)
		}
		return e.waiter.converts != 0
	})
	for _, w := range all {
		s.refuseWaiter(w, StatusNotHeld)
	}
}
