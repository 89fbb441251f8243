package fsm

import "github.com/lockd-io/lockd/fsm/quota"

// A grant is one name of a successful acquire. An acquire of several names has several
// grants with the same number, which start and end together. The grants of one owner on one
// lock are a hold, with one token. A grant is immutable, except for its timer.
type grant struct {
	era     uint64
	id      GrantID
	session SessionID
	seq     Seq // of the acquire; 0 if another session has sent it
	name    string
	owner   string
	token   Token
	since   Instant // of the hold's first grant
	until   Instant // when its MaxHold ends; 0 is never
	timer   *timer  // derived; shared by all names
	*terms          // never nil
	permits Permits
	limit   Permits // of the semaphore, as its holder has said
	mode    Mode
	kind    holderKind // with session and owner: its holder
	// count is how many grants the hold has, which share the counter; nil if it never had another one. Derived: no View reads it.
	count *uint32
}

// terms are what a plain grant of a session does not have, apart from it because there may be millions. They do not change.
type terms struct {
	key   Nonce    // idempotency key of an acquire on behalf of another
	proof uint64   // Command.Proof: without a session, the right to the grant. An upgrade keeps it
	least Instant  // when its MinHold ends; 0 if it has none
	left  Instant  // the latest end of a MinHold that other grants of its hold have left
	span  Duration // from when until was last set; its client may set it again to as much, as long as the service is there
	guard *guard   // of a guarded name; else nil
	// former is what an upgrade has converted; else nil.
	former *former
	// identity is what the grant belongs to. Its plain grants share their terms.
	identity *identity
}

var noTerms = &terms{}

// keep returns the terms for a grant.
func (t terms) keep() *terms {
	switch {
	case t == terms{}:
		return noTerms
	case t.identity != nil && t == terms{span: t.span, identity: t.identity}:
		return t.identity.Shared.(*sharedTerms).withSpan(t.span)
	}
	kept := t // only this is allocated
	return &kept
}

// grantLess orders by session, number and name.
func grantLess(a, b *grant) bool {
	if a.session != b.session {
		return a.session < b.session
	}
	if a.id != b.id {
		return a.id < b.id
	}
	return a.name < b.name
}

// ownHold is the first grant of the owner's hold on a lock, if any.
func (s *State) ownHold(l *lock, h *holder) *grant {
	if l.holds == 0 || l.kind == KindSemaphore {
		return nil
	}
	p := &s.probe.hold
	p.session, p.kind, p.owner = h.session, h.kind, h.owner
	var first *grant
	l.holders.each(p, func(g *grant) bool {
		if sameHold(g, p) {
			first = g
		}
		return false
	})
	return first
}

// depth is the number of grants of g's hold.
func (g *grant) depth() uint32 {
	if g.count == nil {
		return 1
	}
	return *g.count
}

// join counts g as another grant of the hold that first belongs to.
func (g *grant) join(first *grant) {
	if first.count == nil {
		one := uint32(1)
		first.count = &one
	}
	g.count = first.count
	*g.count++
}

// grantAll grants all the wants. They must be available. key is that of a guarded name, or nil. token is that
// of a single name, if it was drawn already, or 0.
func (s *State) grantAll(wants []LockSpec, r *request, key *guard, token Token) Result {
	if r.converts != 0 {
		return s.convert(r, wants)
	}
	to := s.own(s.session(r.session))
	s.steps += changeSteps * len(wants)
	s.lastGrant++
	result := Result{Status: StatusOK, Grant: s.lastGrant}
	if r.sender != r.session && r.session != ReservedSession {
		result.Session = r.session
	}
	var timer *timer
	if r.maxHold > 0 {
		result.Until = s.now.Add(r.maxHold)
	}
	guard := s.joinGuard(wants, r, key, &result)
	if result.Until > 0 {
		timer = s.timers.add(result.Until, timerGrant, uint64(s.lastGrant), to.id)
	}
	t := terms{key: r.key, proof: r.proof, span: s.spanTo(result.Until), guard: guard, identity: r.identity}
	if r.minHold > 0 {
		t.least = s.now.Add(r.minHold)
	}
	kept := t.keep()
	var rest []byte
	for i := range wants {
		g := s.addHold(&wants[i], r, token)
		g.until, g.timer, g.terms = result.Until, timer, kept
		s.noteNew(g, r)
		if i == 0 {
			result.Token, result.Count = g.token, g.depth()
			if g.key != (Nonce{}) {
				s.keys[g.keyOf()] = g.id
			}
		} else {
			rest = g.token.append(rest)
		}
	}
	result.Rest = Tokens(rest)
	to.grants += uint32(len(wants))
	return result
}

// addHold adds a grant of one name: to the owner's existing hold, with its token, or to a new
// hold with a new token.
func (s *State) addHold(w *LockSpec, r *request, token Token) *grant {
	l := s.useLock(w)
	before := s.ownHold(l, &r.holder)
	g := s.spareGrants.take()
	*g = grant{
		era: s.era, id: s.lastGrant, session: r.session,
		name: l.name, kind: r.kind, mode: w.Mode, permits: w.Permits, limit: w.Limit,
	}
	if r.sender == r.session {
		g.seq = r.seq
	}
	if before != nil {
		g.owner, g.token, g.since = before.owner, before.token, before.since
		g.join(before)
	} else {
		if g.token = token; token == 0 {
			g.token = s.newToken(r.session)
		}
		g.owner, g.since = r.keptOwner(), s.now
		l.take(w.Mode, w.Permits, w.Limit)
	}
	l.grants++
	s.quotas.Add(r.identity, quota.Grants, 1)
	s.quotas.Add(r.identity, quota.KeyBytes, g.valued())
	s.grants.ReplaceOrInsert(g)
	s.indexGrant(g)
	l.holders.put(g)
	if l.waiting > 0 && (before == nil || g.depth() == ReentryMax) && s.updateReentries(l, g.holder()) {
		s.wakeOwner(g)
	}
	if l.shown && before == nil {
		s.addPlaceholder(l, g.holder(), 0, g.id)
	}
	return g
}

// release releases a grant. If that has ended, the status is StatusNotHeld.
func (s *State) release(ss *session, c *Command) Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal.Status != 0 {
		s.renounce(ss, c)
		return refusal
	}
	result := Result{Status: StatusOK, Grant: g.id, Token: g.token}
	if c.Void {
		result.Count = s.undo(g)
	} else {
		result.Count = s.endGrant(g, StatusOK)
	}
	return result
}

// loseGrant ends a grant that its client has not released, and tells its session.
func (s *State) loseGrant(g *grant, why Status) {
	if ss := s.session(g.session); ss != nil {
		s.addEvent(ss, OutcomeLoss, 0, Result{Status: why, Grant: g.id, Token: g.token})
	}
	s.endGrant(g, why)
}

// endGrant ends a grant with all its names, of which g is any one. A hold ends with its last
// grant. It returns how many grants the hold has left, if the grant has a single name.
func (s *State) endGrant(g *grant, why Status) (left uint32) {
	rows := s.namesOf(g.session, g.id)
	s.timers.remove(g.timer)
	s.endKey(g)
	if s.nested.Len() > 0 {
		defer s.endConversions(g.name, g.ref(), Nonce{}) // g may have gone by then
	}
	if ss := s.session(g.session); ss != nil {
		s.own(ss).grants -= uint32(len(rows))
	}
	s.steps += changeSteps * len(rows)
	for _, row := range rows {
		s.noteGrant(ChangeEnded, row, why)
		s.grants.Delete(row)
		s.quotas.Add(row.identity, quota.Grants, -1)
		s.quotas.Add(row.identity, quota.KeyBytes, -row.valued())
		l, until := s.ownLock(s.lock(row.name)), row.keptUntil(why)
		l.holders.remove(row)
		if row.count != nil {
			*row.count--
		}
		switch other := s.remainingHold(l, row); {
		case other == nil && until > s.now:
			s.keepHold(l, row, until)
			s.updateReentries(l, row.holder())
		case other == nil:
			l.leave(row.permits, row.limit)
			s.updateReentries(l, row.holder())
			//fault:lost-wakeup skip
			s.wakeQueue(l.name)
			if l.shown {
				s.removePlaceholder(row.name, row.holder(), 0)
			}
		default:
			other = s.leaveMinHold(other, until)
			left = other.depth()
			switch {
			case l.waiting == 0:
			case left == ReentryMax-1: // the owner can re-enter again, so its waiters do not block others
				s.updateReentries(l, other.holder())
				s.wakeOwner(other)
				s.wakeQueue(l.name)
			case left == 1:
				if first := s.firstInLine(l); first != nil && first.converts != 0 { // that needs a hold with one grant
					s.wakeQueue(l.name)
				}
			}
		}
		l.grants--
		if row.era == s.era {
			s.spareGrants.put(row)
		}
	}
	if len(rows) > 1 {
		left = 0
	}
	return left
}

// remainingHold is the first remaining grant of a hold that has lost one; nil if there is none.
func (s *State) remainingHold(l *lock, lost *grant) *grant {
	if l.grants == l.holds {
		return nil // no hold has more than one grant
	}
	of := lost.holder()
	return s.ownHold(l, &of)
}

// extend moves the end of a grant's MaxHold, but never to an earlier time, since the client
// may rely on the later one. A grant without MaxHold stays so.
func (s *State) extend(ss *session, c *Command) Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal.Status != 0 {
		return refusal
	}
	r := Result{Status: StatusOK, Grant: g.id, Token: g.token, Until: g.until, Since: g.basis()}
	own := g.until
	if g.guard != nil {
		own = g.guard.own
	}
	if until := s.now.Add(c.MaxHold); own != 0 && until > own {
		r.Until = s.moveEnd(g, until, g.guard)
	}
	return r
}

// spanTo is the time until a deadline, and 0 without one. A grant may be overdue: an entry ends only so many.
func (s *State) spanTo(until Instant) Duration { return max(0, until.Sub(s.now)) }

// moveEnd sets the own deadline of a grant, of which g is any name; 0 is none. key is that of a guarded
// name, or nil. It returns when the grant ends: the key may end earlier.
func (s *State) moveEnd(g *grant, until Instant, key *guard) Instant {
	if key != nil {
		key, until = key.join(until)
	}
	t := g.timer
	switch {
	case until == 0:
		s.timers.remove(t)
		t = nil
	case t == nil:
		t = s.timers.add(until, timerGrant, uint64(g.id), g.session)
	default:
		s.timers.move(t, until)
	}
	for _, row := range s.namesOf(g.session, g.id) {
		later, changed := *row, *row.terms // row may be in a View
		changed.span, changed.guard = s.spanTo(until), key
		later.era, later.until, later.timer, later.terms = s.era, until, t, changed.keep()
		s.replaceGrant(&later)
		s.noteGrant(ChangeExtended, &later, StatusOK)
	}
	return until
}

// replaceGrant puts a changed copy of a grant into the place of the old one.
func (s *State) replaceGrant(later *grant) {
	s.steps += changeSteps
	s.grants.ReplaceOrInsert(later)
	s.ownLock(s.lock(later.name)).holders.put(later)
}

// grantOfCommand finds the grant of a release or an extension, and returns its first name. The
// number of a value's or a key's grant is not enough.
func (s *State) grantOfCommand(ss *session, c *Command) (*grant, Result) {
	to, refusal := s.holderOf(ss, c)
	if refusal.Status != 0 {
		return nil, refusal
	}
	rows := s.entitled(to.id, c.Grant, c.Proof)
	if c.Own && len(rows) > 0 && rows[0].identity.Title() != c.Identity {
		return nil, Result{Status: StatusNotHeld}
	}
	for _, row := range rows {
		if c.Behalf == BehalfSelf || row.name == c.Specs[0].Name && row.kind == holderClient {
			return rows[0], Result{}
		}
	}
	return nil, Result{Status: StatusNotHeld}
}

// namesOf lists the names of a grant. The result is valid until the next call.
func (s *State) namesOf(id SessionID, g GrantID) []*grant {
	p := &s.probe.grant
	p.session, p.id, p.name = id, g, ""
	s.rows = s.rows[:0]
	s.grants.AscendGreaterOrEqual(p, func(row *grant) bool {
		if row.session != id || row.id != g {
			return false
		}
		s.rows = append(s.rows, row)
		return true
	})
	s.steps += len(s.rows)
	return s.rows
}

// grant is the first name of a grant; nil if there is no such grant.
func (s *State) grant(id SessionID, g GrantID) *grant {
	if rows := s.namesOf(id, g); len(rows) > 0 {
		return rows[0]
	}
	return nil
}

// grantsOf lists the grants of a session, each by its first name.
func (s *State) grantsOf(id SessionID) []*grant {
	var all []*grant
	for g := range from(s.grants, &grant{session: id}) {
		if g.session != id {
			break
		}
		if n := len(all); n == 0 || all[n-1].id != g.id {
			all = append(all, g)
		}
	}
	return all
}
