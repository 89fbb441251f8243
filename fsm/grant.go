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
