package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A grant is one name of a successful acquire. An acquire of several names creates one such row per
// name; the rows share an ID, and start and end together. One owner's grants on one lock form a
// hold, which has one token. A grant is immutable, except for its timer.
type grant struct {
	era     uint64
	id      api.GrantID
	session api.SessionID
	seq     api.Seq // of the acquire; 0 if another session sent it
	name    string
	owner   string
	token   api.Token
	since   api.Instant // of the hold's first grant
	until   api.Instant // when its MaxHold ends; 0 means never
	timer   *timer      // derived; shared by all names
	*terms              // never nil
	permits api.Permits
	limit   api.Permits // of the semaphore, as stated by this holder
	mode    api.Mode
	kind    holderKind // identifies the holder, with session and owner
	alone   bool       // derived: known to be the only row, see recentRow
	// count is the number of grants in the hold, shared among them, or nil if the hold was never
	// re-entered. It is derived state, which no View reads.
	count *uint32
}

// terms holds a grant's rarely used fields, kept separate because there can be millions of grants.
// It is immutable.
type terms struct {
	key          api.Nonce    // idempotency key of an acquire on behalf of another
	proof        credential   // Command.Proof; an upgrade keeps it
	minUntil     api.Instant  // when its MinHold ends; 0 if it has none
	inheritedMin api.Instant  // the latest MinHold end inherited from ended grants of its hold
	span         api.Duration // the duration for which until was last set; the client can extend by as much again
	guard        *guard       // nil unless the name is guarded
	// former is the grant before an upgrade, or nil.
	former *former
	// identity is charged for the grant. Its plain grants share their terms.
	identity *identity
	// carried means that it is from a backup, and that its holder has not set its deadline since.
	carried bool
}

var noTerms = &terms{}

// keep returns a pointer to terms equal to t, shared if possible.
func (t terms) keep() *terms {
	switch {
	case t == terms{}:
		return noTerms
	case t.identity != nil && t == terms{span: t.span, identity: t.identity}:
		return t.identity.Shared.(*sharedTerms).withSpan(t.span)
	}
	kept := t // allocate only on this path
	return &kept
}

// grantLess orders by session, ID and name.
func grantLess(a, b *grant) bool {
	if a.session != b.session {
		return a.session < b.session //mutant:equivalent <= they differ
	}
	if a.id != b.id {
		return a.id < b.id //mutant:equivalent <= they differ
	}
	return a.name < b.name
}

// ownHold returns the first grant of the holder's hold on a lock, or nil.
func (s *State) ownHold(l *lock, h *holder) *grant {
	if l.holds == 0 || l.kind == api.KindSemaphore {
		return nil
	}
	p := &s.probe.hold
	p.session = h.session
	p.kind = h.kind
	p.owner = h.owner
	var first *grant
	l.holders.each(p, func(g *grant) bool {
		if sameHold(g, p) {
			first = g
		}
		return false
	})
	return first
}

// depth returns the number of grants in g's hold.
func (g *grant) depth() uint32 {
	if g.count == nil {
		return 1
	}
	return *g.count
}

// join counts g as another grant of first's hold.
func (g *grant) join(first *grant) {
	if first.count == nil {
		one := uint32(1)
		first.count = &one
	}
	g.count = first.count
	*g.count++
}

// grantAll grants all specs, which must be available. key is the guard of a guarded name, or nil.
// token is a preassigned token for a single name, or 0.
func (s *State) grantAll(specs []api.LockSpec, r *request, key *guard, token api.Token) api.Result {
	s.timings.Granted++
	if r.converts != 0 {
		return s.convert(r, specs)
	}
	if r.manual != nil {
		r = s.asKey(r, specs[0].Name)
	}
	to := s.own(s.session(r.session))
	s.steps += changeSteps * len(specs)
	s.lastGrant++
	result := api.Result{Status: api.StatusOK, Grant: s.lastGrant}
	if r.sender != r.session && r.session != api.ReservedSession {
		result.Session = r.session
	}
	var timer *timer
	if r.maxHold > 0 {
		result.Until = s.now.Add(r.maxHold)
	}
	guard := s.joinGuard(specs, r, key, &result)
	if result.Until > 0 {
		timer = s.timers.add(result.Until, timerGrant, uint64(s.lastGrant), to.id)
	}
	t := terms{key: r.key, span: s.spanTo(result.Until), guard: guard, identity: r.identity}
	t.proof.value = r.proof
	if r.minHold > 0 {
		t.minUntil = s.now.Add(r.minHold)
	}
	kept := t.keep()
	var rest []byte
	for i := range specs {
		g := s.addHold(&specs[i], r, token)
		g.until = result.Until
		g.timer = timer
		g.terms = kept
		g.alone = len(specs) == 1
		s.noteNew(g, r)
		if i == 0 {
			result.Token, result.Count = g.token, g.depth()
			if g.key != (api.Nonce{}) {
				s.keys[g.idempotencyKey()] = g.id
			}
		} else {
			rest = g.token.AppendTo(rest)
		}
	}
	result.Rest = api.Tokens(rest)
	to.grants += uint32(len(specs))
	if r.run != nil {
		s.startRun(r, specs[0].Name, &result)
	}
	if r.notify || r.cache > 0 {
		s.acceptRecalls(r, &result)
	}
	if r.manual != nil {
		s.completeManualWaits(specs[0].Name, r.key)
	}
	return result
}

// addHold adds a grant of one name: to the owner's existing hold, with its token, or to a new
// hold with a new token.
func (s *State) addHold(w *api.LockSpec, r *request, token api.Token) *grant {
	l := s.useLock(w)
	s.granted[s.lastGrant%recentGrants] = l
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
		g.owner = before.owner
		g.token = before.token
		g.since = before.since
		g.join(before)
	} else {
		g.token = token
		if token == 0 {
			g.token = s.newToken(r.session, l.name)
		}
		g.owner, g.since = r.keptOwner(), s.now
		l.take(w.Mode, w.Permits, w.Limit)
		s.wakeSemaphore(l)
	}
	l.grants++
	s.quotas.Add(r.identity, quota.Grants, 1)
	s.quotas.Add(r.identity, quota.KeyBytes, g.valueSize())
	s.grants.ReplaceOrInsert(g)
	s.indexGrant(g)
	l.holders.put(g)
	if l.waiting > 0 && (before == nil || g.depth() == api.ReentryMax) && s.updateReentries(l, g.holder()) {
		s.wakeOwner(g)
	}
	if l.shown && before == nil {
		s.addPlaceholder(l, g.holder(), 0, g.id)
	}
	return g
}

// release executes OpRelease. The status is StatusNotHeld if the grant has already ended.
func (s *State) release(ss *session, c *api.Command) api.Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal != 0 {
		s.releaseConverted(ss, c)
		return api.Result{Status: refusal}
	}
	result := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	if c.Job != nil {
		s.reportRun(g.id, c)
	}
	if c.Void {
		result.Count = s.undo(g)
	} else {
		result.Count = s.endGrant(g, api.StatusOK)
	}
	return result
}

// loseGrant ends a grant that its client has not released, and notifies its session.
func (s *State) loseGrant(g *grant, why api.Status) {
	if ss := s.session(g.session); ss != nil {
		s.addEvent(ss, api.OutcomeLoss, 0, api.Result{Status: why, Grant: g.id, Token: g.token})
	}
	s.endGrant(g, why)
}

// endGrant ends all rows of g's grant. A hold ends with its last grant. For a single-name grant, it
// returns how many grants remain in the hold.
func (s *State) endGrant(g *grant, why api.Status) (left uint32) {
	rows := s.namesOf(g.session, g.id)
	s.timers.remove(g.timer)
	s.endKey(g)
	if len(s.running) > 0 { //mutant:equivalent >= only a shortcut
		s.loseRun(g.id, why)
	}
	if s.listeners.Len() > 0 { //mutant:equivalent >= only a shortcut
		s.endListener(rows)
	}
	if s.nested.Len() > 0 { //mutant:equivalent >= only a shortcut
		defer s.endConversions(g.name, g.ref(), api.Nonce{}) // g might be reused by then
	}
	if ss := s.session(g.session); ss != nil {
		s.own(ss).grants -= uint32(len(rows))
	}
	s.steps += changeSteps * len(rows)
	for _, row := range rows {
		s.noteGrant(api.ChangeEnded, row, why)
		s.grants.Delete(row)
		s.quotas.Add(row.identity, quota.Grants, -1)
		s.quotas.Add(row.identity, quota.KeyBytes, -row.valueSize())
		l, until := s.ownLock(s.lockOf(row)), row.keptUntil(why)
		l.holders.remove(row)
		if row.count != nil {
			*row.count--
		}
		switch other := s.remainingHold(l, row); {
		case other == nil && until > s.now:
			s.keepHold(l, row, until)
			s.updateReentries(l, row.holder())
		case other == nil:
			s.timings.Holds = append(s.timings.Holds, s.now.Sub(row.since))
			l.leave(row.permits, row.limit)
			s.updateReentries(l, row.holder())
			//fault:lost-wakeup skip
			s.wakeQueue(l.name)
			if l.shown {
				s.leavePlaceholder(l, row)
			}
		default:
			other = s.leaveMinHold(other, until)
			left = other.depth()
			switch {
			case l.waiting == 0:
			case left == api.ReentryMax-1: // the owner can re-enter again, so its waiters stop blocking others
				s.updateReentries(l, other.holder())
				s.wakeOwner(other)
				s.wakeQueue(l.name)
			case left == 1:
				if first := s.firstInLine(l); first != nil && first.converts != 0 { // a conversion needs a single-grant hold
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

// remainingHold returns the first remaining grant of a hold that has lost one, or nil.
func (s *State) remainingHold(l *lock, lost *grant) *grant {
	if l.grants == l.holds {
		return nil // no hold has more than one grant
	}
	of := lost.holder()
	return s.ownHold(l, &of)
}

// extend moves a grant's MaxHold deadline, but never earlier, since the client might rely on the
// later one. A grant without a deadline stays without one.
func (s *State) extend(ss *session, c *api.Command) api.Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal != 0 {
		return api.Result{Status: refusal}
	}
	r := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token, Until: g.until, Since: g.basis()}
	own := g.until
	if g.guard != nil {
		own = g.guard.own
	}
	if until := s.now.Add(c.MaxHold); own != 0 && until > own {
		r.Until = s.moveEnd(g, until, g.guard)
	}
	return r
}

// spanTo returns the time until a deadline, or 0 if there is none or it has passed. A grant can be
// overdue, because an entry expires only a limited number.
func (s *State) spanTo(until api.Instant) api.Duration { return max(0, until.Sub(s.now)) }

// moveEnd sets the deadline of all rows of g's grant; 0 means none. key is the guard of a guarded
// name, or nil. It returns when the grant ends, which is earlier if the guard expires first.
func (s *State) moveEnd(g *grant, until api.Instant, key *guard) api.Instant {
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
		later, changed := *row, *row.terms // row might be in a View
		changed.span, changed.guard = s.spanTo(until), key
		changed.carried = false
		later.era = s.era
		later.until = until
		later.timer = t
		later.terms = changed.keep()
		s.replaceGrant(&later)
		s.noteGrant(api.ChangeExtended, &later, api.StatusOK)
	}
	return until
}

// replaceGrant replaces a grant with a modified copy.
func (s *State) replaceGrant(later *grant) {
	s.steps += changeSteps
	s.grants.ReplaceOrInsert(later)
	s.ownLock(s.lock(later.name)).holders.put(later)
}

// grantOfCommand returns the first row of the grant that a release or extension names. A Redis or
// etcd key's grant cannot be reached by its ID.
func (s *State) grantOfCommand(ss *session, c *api.Command) (*grant, api.Status) {
	to, refusal := s.holderOf(ss, c)
	if refusal != 0 {
		return nil, refusal
	}
	rows := s.entitled(to.id, c.Grant, c.Proof)
	if c.Own && len(rows) > 0 && rows[0].identity.Title() != c.Identity {
		return nil, api.StatusNotHeld
	}
	for _, row := range rows {
		if c.Behalf == api.BehalfSelf || row.name == c.Specs[0].Name && row.kind == holderClient {
			return rows[0], 0
		}
	}
	return nil, api.StatusNotHeld
}
