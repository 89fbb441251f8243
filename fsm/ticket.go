package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A web request takes some locks, and a queue's worker finishes the job. So the grant changes
// hands. Its names, modes and permits never change, and the queues see nothing. Each holder gets
// new tokens.
//
//	state    event                                   next state
//	held     OpDetach                                parked: it has a deadline, and no session
//	parked   a resume                                resumed, by an ordinary holder
//	         OpFinish, OpForce, the deadline         free
//	resumed  a release that frees, OpForce           free
//	         OpDetach                                parked, with a new deadline
//	         any other end                           parked; free if finished, or past the deadline
//	         a resume                                refused as busy, even past the deadline
//	         OpFinish                                resumed, and finished
//
// A worker that fails or crashes leaves the job half done, so its lock waits for the redelivery. A
// resume never waits: the duplicate of a message would do the job again after the first worker.
//
// A worker hands its lock to the next stage by an OpDetach with the same key and a higher
// Command.Stage. Its own ticket stays valid until a later stage has resumed, so that a redelivery
// can repeat a handoff whose message was never sent. An OpDetach with another key ends the old
// ticket.
//
// ticket_host.go has the rules below api.LevelParks.
//
// # Safety
//
// Invariant: from a detach until its ticket ends, the locks have exactly one grant for that ticket,
// and no resume has a lower stage than an earlier one (I1, I16).
//
// Assumptions:
//
//   - No waiter is served between the end of one grant and the start of the next. Enforced by
//     [State.pass], which does both. Locks are handed over only after a command or an expiry.
//   - A resumed grant is all of its holds, so the next grant fits where it did. Enforced by
//     [State.resume], [State.checkReentry] and [State.convertible].
//   - A client that never learns the result of a detach withdraws it. Otherwise the locks stay held
//     until the deadline, which [api.Command.Validate] requires.

// A ticket is the record of a parked or resumed grant. It is immutable.
type ticket struct {
	hash         string // of its key
	api.GrantRef        // the grant that has it now
	stage        api.Stage
	since        api.Instant // when the locks were first granted
	owner        string      // of the parked grant: see api.DetachedValue
	identity     string      // is charged for the parked grant

	// These describe the OpDetach that has parked the grant, and are zero after a resume.
	from   api.GrantID // the grant that it has ended
	isOnly bool        // no earlier ticket is valid

	resumed  bool
	finished bool        // its locks are freed at the end of the resumed grant
	deadline api.Instant // of the parked grant, while it is resumed
}

func ticketLess(a, b *ticket) bool { return cmp.Less(a.hash, b.hash) }

// parked returns the ticket as it is when a worker's grant has ended.
func (t *ticket) parked() *ticket {
	return &ticket{hash: t.hash, stage: t.stage, since: t.since, owner: t.owner, identity: t.identity}
}

// ticket returns the ticket whose key has this hash, or nil.
func (s *State) ticket(hash string) *ticket {
	if hash == "" {
		return nil
	}
	t, _ := s.tickets.Get(&ticket{hash: hash})
	return t
}

func (s *State) putTicket(t ticket, of api.GrantRef) {
	t.GrantRef = of
	s.tickets.ReplaceOrInsert(&t)
}

func (s *State) isParked(g *grant) bool { return g.ticket != "" && !s.ticket(g.ticket).resumed }

// staysDetached reports whether g is resumed, and is parked again if its worker fails.
func (s *State) staysDetached(g *grant) bool {
	t := s.ticket(g.ticket)
	//fault:finished-ticket-stays t.finished -> false
	return t != nil && t.resumed && !t.finished && t.deadline > s.now
}

// pass ends a grant, and grants its specs to a request, which has the ticket.
func (s *State) pass(g *grant, why api.Status, specs []api.LockSpec, r *request) api.Result {
	for i := range specs {
		s.movePlaceholder(specs[i].Name, g.holder(), 0, holder{r.session, r.kind, r.keptOwner()})
	}
	holds := len(s.timings.Holds)
	s.removeGrant(g, why)
	s.timings.Holds = s.timings.Holds[:holds] // the hold goes on
	s.steps += changeSteps
	return s.grantAll(specs, r, 0)
}

// parkGrant passes a grant to its ticket. Quotas count it, but cannot refuse it.
func (s *State) parkGrant(g *grant, why api.Status, t *ticket, maxHold api.Duration) {
	var specs []api.LockSpec
	for _, row := range s.namesOf(g.session, g.id) {
		specs = append(specs, s.specOf(row))
	}
	r := request{holder: holder{owner: t.owner}, identity: s.quotas.Identify(t.identity), maxHold: maxHold, ticket: t}
	s.pass(g, why, specs, &r)
	s.timings.Granted-- // no request has asked for it
}

// parkAgain ends a resumed grant for which staysDetached is true.
func (s *State) parkAgain(g *grant, why api.Status) {
	t := s.ticket(g.ticket)
	s.parkGrant(g, why, t.parked(), t.deadline.Sub(s.now))
}

func (s *State) specOf(g *grant) api.LockSpec {
	kind := s.lock(g.name).kindOf(g.mode)
	return api.LockSpec{Name: g.name, Kind: kind, Mode: g.mode, Permits: g.permits, Limit: g.limit}
}

// detach executes OpDetach. After a refusal, the grant is unchanged.
func (s *State) detach(ss *session, c *api.Command) api.Result {
	if s.level < api.LevelParks {
		return s.detachToHost(ss, c)
	}
	hash := presentedKeyHash(c)
	own := s.ticket(hash)
	g, status := s.grantOfCommand(ss, c)
	switch {
	case c.Behalf != api.BehalfSelf && own != nil && own.from != 0 && own.from == c.Grant: // a retry through another node
		return s.reportDetach(c, own)
	case status != 0:
		return api.Result{Status: status}
	case hash == "", own != nil && own.GrantRef != g.ref():
		return api.Result{Status: api.StatusInvalid}
	case !s.hasNames(g, c.Specs), c.Stage == 0 && g.mode != api.Exclusive && c.Behalf == api.BehalfSelf,
		slices.ContainsFunc(s.namesOf(g.session, g.id), func(row *grant) bool { return !s.isDetachable(row) }):
		return api.Result{Status: api.StatusModeConflict}
	}
	if host := s.hostOf(g.name, hash); host != nil {
		own = ticketOfHost(host)
	}
	//fault:handoff-goes-back-a-stage false
	if own != nil && c.Stage <= own.stage {
		return api.Result{Status: api.StatusInvalid}
	}
	t := &ticket{
		hash: hash, stage: c.Stage, since: g.since, owner: api.DetachedValue(hash, s.labelOf(g.session), g.owner),
		identity: g.identity.Title(), from: g.id, isOnly: true,
	}
	//fault:handoff-ends-earlier-ticket false
	if own != nil && !own.finished {
		t.stage, t.owner, t.isOnly = own.stage, own.owner, false
	}
	s.endHost(g.name)
	s.parkGrant(g, api.StatusOK, t, c.MaxHold)
	return s.reportDetach(c, s.ticket(hash))
}

// reportDetach returns the result of the OpDetach that has parked a ticket's grant.
func (s *State) reportDetach(c *api.Command, t *ticket) api.Result {
	g := s.grant(t.Session, t.Grant)
	r := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token, Until: g.until, Count: 1}
	if !t.isOnly {
		r.MarkKeepsTicket()
	}
	if c.Behalf != api.BehalfSelf {
		r.SetDetachedSpec(s.specOf(g))
	}
	return r
}

// isDetachable reports whether a row is all of its hold, and could continue without a holder. A min
// hold, a job's run and a manual hold's guest could not.
func (s *State) isDetachable(g *grant) bool {
	host := s.valueHoldOf(g.name)
	return g.depth() == 1 && g.keptUntil(api.StatusOK) <= s.now && !s.jobTable.IsRunning(g.id) &&
		(host == nil || host.isDetached())
}

// hasNames reports whether specs has exactly the names of g's grant.
func (s *State) hasNames(g *grant, specs []api.LockSpec) bool {
	rows := s.namesOf(g.session, g.id)
	s.steps += len(rows)
	isMissing := func(row *grant) bool { return !hasName(specs, row.name) }
	return len(rows) == len(specs) && !slices.ContainsFunc(rows, isMissing)
}

// withdrawDetach ends the parked grant of an abandoned OpDetach, unless a redelivery can resume it.
func (s *State) withdrawDetach(g *grant) {
	//fault:abandoned-handoff-frees true
	if s.ticket(g.ticket).isOnly {
		s.removeGrant(g, api.StatusAbandoned)
	}
}

// presented returns the valid ticket that a command presents, and its grant.
func (s *State) presented(c *api.Command) (*ticket, *grant, api.Status) {
	hash := presentedKeyHash(c)
	//fault:any-ticket-resumes hash -> cmp.Or(s.firstHold(c.Specs[0].Name), &grant{terms: noTerms}).ticket
	t := s.ticket(hash)
	if host := s.hostOf(c.Specs[0].Name, hash); t == nil && host != nil && len(c.Specs) == 1 {
		t = ticketOfHost(host)
		t.resumed = s.hasGuest(host.name)
	}
	//fault:old-ticket-survives c.Stage < t.stage -> false
	if t == nil || c.Stage < t.stage {
		return nil, nil, api.StatusNotHeld
	}
	g := s.grant(t.Session, t.Grant)
	if !s.hasNames(g, c.Specs) { // the node has checked the client's rights to these names
		return nil, nil, api.StatusInvalid
	}
	return t, g, 0
}

// ticketOfHost returns the ticket that stands for a detached host, which has no record.
func ticketOfHost(host *grant) *ticket {
	return &ticket{
		hash: host.ticketHash(), GrantRef: host.ref(), since: host.since, owner: host.owner, identity: host.identity.Title(),
	}
}

// resume executes an acquire with Command.Resume.
func (s *State) resume(r *request, c *api.Command) api.Result {
	if s.level < api.LevelParks {
		return s.noteBusy(r, c, s.resumeAsGuest(r, c))
	}
	t, g, refusal := s.presented(c)
	if refusal != 0 {
		return api.Refused(refusal, 0)
	}
	//fault:two-workers-resume false
	if t.resumed {
		busy := api.Refused(api.StatusBusy, 0)
		if g.mode == api.Exclusive && len(c.Specs) == 1 { // otherwise the lock's first holder might not be the worker
			s.noteBusy(r, c, busy)
		}
		return busy
	}
	// A backlog that has used up its identity's quota must be able to drain.
	if excess := s.checkAcquireLimits(s.session(r.session), r.identity, c); excess.Status != 0 &&
		(excess.Limit != api.LimitGrants || r.identity != g.identity) {
		return excess
	}
	rows := s.namesOf(g.session, g.id)
	for i := range c.Specs {
		spec := &c.Specs[i]
		if row := rowNamed(rows, spec); row == nil || row.limit != spec.Limit {
			return api.Refused(api.StatusInvalid, i)
		}
		if s.usesLock(r.holder, spec.Name) {
			return api.Refused(api.StatusModeConflict, i)
		}
	}
	r.ticket = t.parked()
	r.ticket.stage, r.ticket.resumed, r.ticket.deadline = c.Stage, true, g.until
	result := s.pass(g, api.StatusOK, c.Specs, r)
	s.completeDuplicates(s.session(r.session), r.key) // hook
	return result
}

// usesLock reports whether a holder has or awaits a grant that could share a hold with another.
func (s *State) usesLock(h holder, name string) bool {
	return s.ownHold(s.lock(name), &h) != nil || s.ownersWaiter(&wakeup{name: name, holder: h}, 0) != nil
}

// free ends a grant, and the ticket that it has resumed. The result is the same as endGrant's.
func (s *State) free(g *grant) (left uint32) {
	name := g.name // its memory is reused
	left = s.removeGrant(g, api.StatusOK)
	s.endHost(name)
	return left
}

// finish executes OpFinish.
func (s *State) finish(c *api.Command) api.Result {
	t, g, refusal := s.presented(c)
	switch {
	case refusal != 0:
		return api.Result{Status: refusal}
	//fault:finish-ends-running-work false
	case t.resumed && !g.isDetached(): // a host's guest keeps the lock by itself
		finished := *t
		finished.finished = true
		s.tickets.ReplaceOrInsert(&finished)
	default:
		s.removeGrant(g, api.StatusOK)
	}
	return api.Result{Status: api.StatusOK}
}

func codeTicket[T string | []byte](x *codec.Coder[T], t *ticket) {
	x.Text(&t.hash, codec.KeyHashSize)
	codec.Number(x, &t.Session)
	codec.Number(x, &t.Grant)
	codec.Number(x, &t.stage)
	codec.Number(x, &t.since)
	x.Text(&t.owner, api.ValueSizeMax)
	x.Text(&t.identity, api.IdentitySizeMax)
	codec.Number(x, &t.from)
	x.Flag(&t.isOnly)
	x.Flag(&t.resumed)
	x.Flag(&t.finished)
	codec.Number(x, &t.deadline)
	x.Check(len(t.hash) == codec.KeyHashSize && api.ParseDetached(t.owner).KeyHash == t.hash)
}

func (s *State) loadTicket(t *ticket) bool {
	rows := s.namesOf(t.Session, t.Grant)
	if len(rows) == 0 || rows[0].ticket != "" || s.level < api.LevelParks {
		return false
	}
	for _, row := range rows {
		changed := *row.terms
		changed.ticket = t.hash
		row.terms = s.terms.keep(changed)
	}
	_, twice := s.tickets.ReplaceOrInsert(t)
	return !twice
}

// tickets checks I16.
func (c *checker) tickets() {
	s, rows := c.s, 0
	for t := range s.tickets.Ascend {
		all := s.namesOf(t.Session, t.Grant)
		rows += len(all)
		if len(all) == 0 || slices.ContainsFunc(all, func(g *grant) bool { return g.ticket != t.hash || g.depth() != 1 }) {
			c.broken("I16: grant %d is not the only one of its ticket", t.Grant)
		} else if g := all[0]; !t.resumed && (g.session != api.ReservedSession || g.owner != t.owner || g.span == 0) {
			c.broken("I16: grant %d is parked, but has a holder or no deadline", t.Grant)
		}
	}
	if rows != c.ticketed {
		c.broken("I16: %d rows name a ticket, and the tickets have %d", c.ticketed, rows)
	}
}
