package fsm

import (
	"cmp"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/credential"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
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

// grantLess orders by session, ID and name.
func grantLess(a, b *grant) bool {
	if a.session != b.session {
		return a.session < b.session
	}
	if a.id != b.id {
		return a.id < b.id
	}
	return a.name < b.name
}

// grantAll grants all specs, which must be available (I1). token is 0, unless the caller has just
// drawn it from the token counter.
func (s *State) grantAll(specs []api.LockSpec, r *request, token api.Token) api.Result {
	s.timings.Granted++
	if r.isConversion() { // not plain
		return s.convert(r, specs)
	}
	if r.manual != nil { // not plain
		r = s.asValueHold(r, specs[0].Name)
	}
	to := s.own(s.session(r.session))
	s.steps += changeSteps * len(specs)
	s.lastGrant++
	result := api.Result{Status: api.StatusOK, Grant: s.lastGrant}
	if r.sender != r.session && r.session != api.ReservedSession {
		result.Session = r.session
	}
	if r.maxHold > 0 {
		result.Until = s.now.Add(r.maxHold)
	}
	kept := s.newTerms(r, result.Until)
	var timer *timer
	if result.Until > 0 {
		timer = s.timers.add(result.Until, timerGrant, uint64(s.lastGrant), to.id)
	}
	var rest []byte
	for i := range specs {
		g := s.addHold(&specs[i], r, token)
		g.until = result.Until
		g.timer = timer
		g.terms = kept
		g.alone = len(specs) == 1
		s.noteGrant(api.ChangeGranted, g, api.StatusOK)
		if i == 0 {
			result.Token, result.Count = g.token, g.depth()
		} else {
			rest = g.token.AppendTo(rest)
		}
	}
	result.Rest = api.Tokens(rest)
	to.grants += uint32(len(specs))
	s.afterGrant(r, specs[0].Name, &result) // hook
	return result
}

// addHold adds a grant of one name: to the owner's existing hold, with its token, or to a new
// hold with a new token.
func (s *State) addHold(spec *api.LockSpec, r *request, token api.Token) *grant {
	l := s.useLock(spec)
	s.granted[s.lastGrant%recentGrants] = l
	before := s.ownHold(l, &r.holder)
	g := s.spareGrants.take()
	*g = grant{
		era: s.era, id: s.lastGrant, session: r.session,
		name: l.name, kind: r.kind, mode: spec.Mode, permits: spec.Permits, limit: spec.Limit,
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
		if r.ticket != nil { // not plain
			g.since = r.ticket.since
		}
		l.take(spec.Mode, spec.Permits, spec.Limit)
		s.wakeSemaphore(l) // hook
	}
	l.grants++
	s.quotas.Add(r.identity, quota.Grants, 1)
	s.quotas.Add(r.identity, quota.KeyBytes, g.valueSize())
	s.grants.ReplaceOrInsert(g)
	s.indexGrant(g) // hook
	l.holders.put(g)
	if l.waiting > 0 && (before == nil || g.depth() == api.ReentryMax) && s.updateReentries(l, g.holder()) {
		s.wakeOwner(g)
	}
	if l.shown && before == nil {
		s.showHold(l, g) // hook
	}
	return g
}

// replaceGrant replaces a grant with a modified copy.
func (s *State) replaceGrant(later *grant) {
	s.steps += changeSteps
	s.grants.ReplaceOrInsert(later)
	s.ownLock(s.lock(later.name)).holders.put(later)
}

// release executes OpRelease. The status is StatusNotHeld if the grant has already ended.
func (s *State) release(ss *session, c *api.Command) api.Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal != 0 {
		if s.voidManualHold(c) { // not plain
			return api.Result{Status: api.StatusOK, Grant: c.Grant}
		}
		s.releaseConverted(ss, c) // hook
		return api.Result{Status: refusal}
	}
	result := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	if c.Job != nil {
		s.jobTable.Report(g.id, c) // hook
	}
	switch {
	case c.Void: // for a plain mutex, undo is endGrant
		result.Count = s.undo(g)
	//fault:any-release-frees true
	case c.Frees || g.ticket != "" && c.Behalf != api.BehalfSelf && !c.Parks: // not plain
		result.Count = s.free(g)
	default:
		result.Count = s.endGrant(g, api.StatusOK)
	}
	return result
}

// grantOfCommand returns the first row of the grant that a release or extension names. Only a
// holderClient's grant can be reached by its ID.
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

// loseGrant ends a grant that its client has not released, and notifies its session.
func (s *State) loseGrant(g *grant, why api.Status) {
	s.notifyOfLoss(g, why)
	s.endGrant(g, why)
}

func (s *State) notifyOfLoss(g *grant, why api.Status) {
	if ss := s.session(g.session); ss != nil {
		s.addEvent(ss, api.OutcomeLoss, 0, api.Result{Status: why, Grant: g.id, Token: g.token})
	}
}

// endGrant ends a grant. For a single-name grant, it returns how many grants remain in the hold.
func (s *State) endGrant(g *grant, why api.Status) (left uint32) {
	//fault:revoked-lock-stays-detached why != api.StatusForced -> true
	if s.staysDetached(g) && why != api.StatusForced { // not plain
		s.parkAgain(g, why)
		return 0
	}
	return s.removeGrant(g, why)
}

// removeGrant is endGrant without regard for a ticket: it ends all rows of g's grant.
func (s *State) removeGrant(g *grant, why api.Status) (left uint32) {
	rows := s.namesOf(g.session, g.id)
	s.timers.remove(g.timer)
	s.beforeGrantEnds(g, rows, why) // hook
	if ss := s.session(g.session); ss != nil {
		s.own(ss).grants -= uint32(len(rows))
	}
	s.steps += changeSteps * len(rows)
	ref, name := g.ref(), g.name // endRow recycles g
	for _, row := range rows {
		left = s.endRow(row, why)
	}
	s.afterGrantEnds(ref, name) // hook
	if len(rows) > 1 {
		return 0
	}
	return left
}

// endRow ends a grant of one name, and returns how many grants remain in its hold. The hold ends
// with its last grant.
func (s *State) endRow(row *grant, why api.Status) (left uint32) {
	s.noteGrant(api.ChangeEnded, row, why)
	s.grants.Delete(row)
	s.quotas.Add(row.identity, quota.Grants, -1)
	s.quotas.Add(row.identity, quota.KeyBytes, -row.valueSize())
	l, minHoldEnd := s.ownLock(s.lockOf(row)), row.keptUntil(why)
	l.holders.remove(row)
	if row.count != nil {
		*row.count--
	}
	switch other := s.remainingHold(l, row); {
	case other != nil:
		other = s.leaveMinHold(other, minHoldEnd) // hook
		left = other.depth()
		s.wakeAfterExit(l, other)
	case minHoldEnd > s.now: // not plain
		s.keepHold(l, row, minHoldEnd)
		s.updateReentries(l, row.holder())
	default:
		s.endHold(l, row)
	}
	l.grants--
	if row.era == s.era {
		s.spareGrants.put(row)
	}
	return left
}

// endHold frees a lock of the hold whose last grant has ended, and wakes its queue (I2).
func (s *State) endHold(l *lock, last *grant) {
	s.timings.Holds = append(s.timings.Holds, s.now.Sub(last.since))
	l.leave(last.permits, last.limit)
	s.updateKind(l) // hook
	s.updateReentries(l, last.holder())
	//fault:lost-wakeup skip
	s.wakeQueue(l.name)
	if l.shown {
		s.leavePlaceholder(l, last) // hook
	}
}

// namesOf returns the rows of a grant. The slice is valid until the next call.
func (s *State) namesOf(id api.SessionID, g api.GrantID) []*grant {
	if row := s.recentRow(id, g); row != nil {
		s.rows = append(s.rows[:0], row)
		s.steps++
		return s.rows
	}
	p := &s.probe.grant
	p.session = id
	p.id = g
	p.name = ""
	s.rows = s.rows[:0]
	ordered.AscendFrom(s.grants, p, func(row *grant) bool {
		if row.session != id || row.id != g {
			return false
		}
		s.rows = append(s.rows, row)
		return true
	})
	s.steps += len(s.rows)
	return s.rows
}

// grant returns the first row of a grant, or nil.
func (s *State) grant(id api.SessionID, g api.GrantID) *grant {
	if rows := s.namesOf(id, g); len(rows) > 0 {
		return rows[0]
	}
	return nil
}

// grantsOf returns the first row of each of a session's grants.
func (s *State) grantsOf(id api.SessionID) []*grant {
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

// Most grants end soon after they begin. addHold therefore remembers the locks of the latest
// grants, so that a release finds its grant and its lock without searching the trees.

// recentGrants is how many of the latest grants remember their lock.
const recentGrants = 1024

// recentLock returns the held lock that is remembered for a grant, or nil. It might be another
// grant's. A held lock from the current era is always the one in the tree: only idle locks are
// deleted, and only those from earlier eras are replaced.
func (s *State) recentLock(id api.GrantID) *lock {
	if l := s.granted[id%recentGrants]; l != nil && l.era == s.era && l.holds > 0 {
		return l
	}
	return nil
}

// recentRow returns the row of a recent single-name grant that is its lock's only grant. If it
// returns nil, the grant might still exist.
func (s *State) recentRow(session api.SessionID, id api.GrantID) *grant {
	if l := s.recentLock(id); l != nil {
		if g := l.holders.one; g != nil && g.alone && g.id == id && g.session == session {
			return g
		}
	}
	return nil
}

// lockOf returns the lock that g holds.
func (s *State) lockOf(g *grant) *lock {
	if l := s.recentLock(g.id); l != nil && l.name == g.name {
		s.found = found{l.name, l}
	}
	return s.lock(g.name)
}

// proves reports whether a reference to a session's grant has a valid proof.
func (s *State) proves(ref api.GrantRef) bool {
	ss := s.session(ref.Session)
	if ss == nil || ss.id == api.ReservedSession {
		return false
	}
	own := api.GrantRef{Session: ref.Session, Grant: ref.Grant, Proof: ss.secret.Proof()}
	return ref == own || ref == own.Narrow()
}

// proven returns the references whose proofs are valid, with the proofs removed.
func (s *State) proven(refs []api.GrantRef) (all []api.GrantRef) {
	for _, ref := range refs {
		if s.proves(ref) {
			all = append(all, api.GrantRef{Session: ref.Session, Grant: ref.Grant})
		}
	}
	return all
}

// terms holds a grant's rarely used fields, kept separate because there can be millions of grants.
// It is immutable.
type terms struct {
	key          api.Nonce             // idempotency key of an acquire on behalf of another
	proof        credential.Credential // Command.Proof; an upgrade keeps it
	minUntil     api.Instant           // when its MinHold ends; 0 if it has none
	inheritedMin api.Instant           // the latest MinHold end inherited from ended grants of its hold
	span         api.Duration          // the duration for which until was last set; the client can extend by as much again
	// former is the grant before an upgrade, or nil.
	former *former
	// identity is charged for the grant. Its plain grants share their terms.
	identity *identity
	// ticket is the hash of its ticket's key, if it is parked or resumed.
	ticket string
	doubt  doubt
}

// A doubt is a reason why a grant without a session might have no holder that knows of it. It ends
// when the holder sets the grant's deadline.
type doubt uint8

const (
	doubtNone       doubt = iota
	doubtCarried          // it is from a backup
	doubtOneAttempt       // it is a manual hold that only the attempt that took it can have reported
)

var noTerms = &terms{}

// newTerms returns the terms of a request's new grant, which has the deadline until.
func (s *State) newTerms(r *request, until api.Instant) *terms {
	t := terms{key: r.key, span: s.spanTo(until), identity: r.identity}
	t.proof = credential.Of(r.proof)
	if r.manual != nil {
		t.doubt = doubtOneAttempt
	}
	if r.ticket != nil {
		t.ticket = r.ticket.hash
		if !r.ticket.resumed {
			t.proof = credential.Unprovable()
		}
	}
	if r.minHold > 0 {
		t.minUntil = s.now.Add(r.minHold)
	}
	return s.terms.keep(t)
}

// A termsCache lets an identity's grants share their terms. It is derived state, which no View
// reads.
type termsCache map[*identity]*sharedTerms

func (c termsCache) evict(i *identity) { delete(c, i) }

// keep returns a pointer to terms equal to t, shared if possible.
func (c termsCache) keep(t terms) *terms {
	switch {
	case t == terms{}:
		return noTerms
	case t.identity != nil && t == terms{span: t.span, identity: t.identity}:
		shared := c[t.identity]
		if shared == nil {
			shared = &sharedTerms{untimed: terms{identity: t.identity}}
			c[t.identity] = shared
		}
		return shared.withSpan(t.span)
	}
	kept := t // allocate only on this path
	return &kept
}

// sharedSpansMax is the number of distinct TTLs for which an identity's grants share terms. Each
// new grant searches them all.
const sharedSpansMax = 4

// sharedTerms caches the terms of an identity's plain grants, which have at most a deadline. A
// program uses few distinct TTLs, so the most recent ones cover most grants.
type sharedTerms struct {
	untimed terms
	timed   [sharedSpansMax]*terms
	oldest  int // index into timed
}

// withSpan returns the terms of a plain grant. A span of 0 means no deadline.
func (p *sharedTerms) withSpan(span api.Duration) *terms {
	if span == 0 {
		return &p.untimed
	}
	for _, t := range &p.timed {
		if t != nil && t.span == span {
			return t
		}
	}
	t := &terms{span: span, identity: p.untimed.identity}
	p.timed[p.oldest], p.oldest = t, (p.oldest+1)%sharedSpansMax
	return t
}

// extend moves a grant's MaxHold deadline, but never earlier, since the client might rely on the
// later one. A grant without a deadline stays without one.
func (s *State) extend(ss *session, c *api.Command) api.Result {
	g, refusal := s.grantOfCommand(ss, c)
	if refusal != 0 {
		return api.Result{Status: refusal}
	}
	r := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token, Until: g.until}
	if until := s.now.Add(c.MaxHold); g.until != 0 && until > g.until {
		s.moveEnd(g, until)
		r.Until = until
	}
	return r
}

// spanTo returns the time until a deadline, or 0 if there is none or it has passed. A grant can be
// overdue, because an entry expires only a limited number.
func (s *State) spanTo(until api.Instant) api.Duration { return max(0, until.Sub(s.now)) }

// moveEnd sets the deadline of all rows of g's grant; 0 means none.
func (s *State) moveEnd(g *grant, until api.Instant) {
	if g.kind == holderValue { // not plain
		s.leaveTrace(g.name)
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
		changed.span = s.spanTo(until)
		changed.doubt = doubtNone
		later.era = s.era
		later.until = until
		later.timer = t
		later.terms = s.terms.keep(changed)
		s.replaceGrant(&later)
		s.noteGrant(api.ChangeExtended, &later, api.StatusOK)
	}
}

// A grant can end before its MinHold because its client finished early or died. Its names then pass
// to an ownerless hold until the MinHold ends. All code that handles sessionless holders handles
// this hold too.

// keptUntil returns when the name can be freed if the grant ends for this reason, or 0 if nothing
// keeps it. An abandoned grant never reached its client, so its own MinHold does not count.
func (g *grant) keptUntil(why api.Status) api.Instant {
	switch why {
	case api.StatusForced:
		return 0
	case api.StatusAbandoned:
		return g.inheritedMin
	default:
		return max(g.minUntil, g.inheritedMin)
	}
}

// keepHold replaces an ended grant's hold with an ownerless one that lasts until the given time.
func (s *State) keepHold(l *lock, ended *grant, until api.Instant) {
	s.lastGrant++
	g := s.spareGrants.take()
	*g = grant{
		era: s.era, id: s.lastGrant, session: api.ReservedSession, kind: holderNobody,
		owner: "min hold of grant " + strconv.FormatUint(uint64(ended.id), 10),
		name:  ended.name, mode: ended.mode, permits: ended.permits, limit: ended.limit,
		token: s.newToken(api.ReservedSession, ended.name),
		since: ended.since,
		until: until, terms: s.terms.keep(terms{span: s.spanTo(until), identity: ended.identity}),
		timer: s.timers.add(until, timerGrant, uint64(s.lastGrant), api.ReservedSession),
	}
	s.grants.ReplaceOrInsert(g)
	l.holders.put(g)
	l.grants++
	s.wakeSemaphore(l)
	s.quotas.Add(g.identity, quota.Grants, 1)
	s.own(s.session(api.ReservedSession)).grants++
	s.movePlaceholder(g.name, ended.holder(), 0, g.holder())
	s.noteGrant(api.ChangeGranted, g, api.StatusOK)
}

// leaveMinHold passes the rest of a MinHold to another grant of the hold, and returns that grant.
func (s *State) leaveMinHold(to *grant, until api.Instant) *grant {
	if until <= to.inheritedMin {
		return to
	}
	later, changed := *to, *to.terms // to might be in a View
	changed.inheritedMin = until
	later.era, later.terms = s.era, s.terms.keep(changed)
	s.replaceGrant(&later)
	return &later
}

// force executes OpForce: it ends all holds of a name, one session's holds, or the hold with a
// given token. A grant ends as a whole, because a client that acquired several names atomically
// never expects to hold only some.
//
// Result.Forced is the number of grants ended, at most forcedMax, and Result.Token is their highest
// token. If more might remain, the result is Unfinished, and the caller must resend the command
// with LastToken set to Result.UnfinishedUpTo.
func (s *State) force(c *api.Command) api.Result {
	if c.Target != 0 {
		w := s.waiter(c.For, c.Target)
		if w == nil || w.isKeyspaceKey() { // an etcd client's wait ends with its key
			return api.Result{Status: api.StatusNotHeld}
		}
		s.refuseWaiter(w, api.StatusForced)
		s.refuseKey(&w.request, api.StatusForced)
		return api.ForcedOut(1)
	}
	if len(c.Specs) == 0 {
		ss := s.session(c.For)
		if ss == nil {
			return api.Result{Status: api.StatusNotHeld} // StatusSessionGone would refer to the sender
		}
		result := api.ForcedOut(int(ss.grants))
		s.endSession(ss, api.StatusSessionGone)
		return result
	}
	name := c.Specs[0].Name
	var ended []*grant
	if l := s.lock(name); l != nil {
		l.holders.each(nil, func(g *grant) bool {
			s.steps++
			if (c.For == api.ReservedSession || g.session == c.For) && (c.Token == 0 || g.token == c.Token) &&
				(c.LastToken == 0 || g.token <= c.LastToken) {
				copied := *g // an ended grant's memory is reused
				ended = append(ended, &copied)
			}
			return len(ended) < forcedMax
		})
	}
	if len(ended) == 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.ForcedOut(len(ended))
	if len(ended) == forcedMax {
		result.MarkUnfinishedUpTo(cmp.Or(c.LastToken, s.LastToken()))
	}
	for _, was := range ended {
		result.Token = max(result.Token, was.token)
		g := s.grant(was.session, was.id)
		if was.kind == holderKey { // an etcd client holds the lock while its key exists
			s.space.Evict(was.owner, (*keyspaceLocks)(s).Next())
		}
		s.loseGrant(g, api.StatusForced)
	}
	return result
}
