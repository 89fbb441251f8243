package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/credential"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
)

// A new cluster can replace a lost one, from a backup of its state. No session survives, and what
// happened after the backup is unknown. The new cluster inherits only the ID counters, so that no
// ID repeats; etcd keys without a lease; stored values; jobs; holds without a session; and the IDs
// of earlier clusters, so that their clients accept it. It grants nothing during a grace period,
// since the lost cluster's clients might still consider their leases valid.
//
// A recovery is a sequence of OpRecover commands, numbered from 0 by Nonce.Lo, that each carry some
// of the keys. From the first one until GracePeriodEnd, client commands have no effect and get no
// response, so they are retried. The proposer should hold them back, but cannot catch them all:
// some might already be in the log, and a new leader accepts commands before it has applied its
// log.
//
// A cluster can be bootstrapped for a recovery. An OpRecover without a floor then comes first, and
// nothing is granted until a recovery completes.

// A recovery tracks the progress of a restore, so that each of its commands takes effect once.
type recovery struct {
	id       uint64 // Nonce.Hi of its commands; 0 if there was none
	next     uint64 // Nonce.Lo of the next one
	graceEnd api.Instant
	clusters []string // the predecessors; never modified in place
}

// GracePeriodEnd returns the time before which nothing is granted, because a lost cluster's clients
// might still hold their locks. It is 0 if there is no grace period, and the maximum Instant while
// a recovery is incomplete.
func (s *State) GracePeriodEnd() api.Instant { return s.recovery.graceEnd }

// Unrestored reports whether the cluster awaits a backup or has only part of one.
func (v *View) Unrestored() bool { return v.recovery.graceEnd == api.InstantMax }

// AwaitsBackup reports whether the cluster is to replace a lost one and no recovery has begun.
func (s *State) AwaitsBackup() bool { return s.recovery.id == 0 && s.recovery.graceEnd > 0 }

// Predecessors returns the clusters that this one replaces, most recent first. The caller must not
// modify the slice.
func (s *State) Predecessors() []string { return s.recovery.clusters }

// Stores reports whether a client has left anything that outlasts all sessions and a grace period:
// a stored value, a ticket, or a long hold without a session. Jobs do not count, because their
// clients declare them again.
func (v *View) Stores() bool {
	for g := range v.grants.Ascend {
		if g.session != api.ReservedSession {
			break // ReservedSession sorts first
		}
		if g.isLongHold() {
			return true
		}
	}
	return v.stored.Len()+v.tickets.Len() > 0
}

// isLongHold reports whether a grant without a session lasts too long to be waited out.
func (g *grant) isLongHold() bool {
	return (g.kind == holderClient || g.kind == holderValue) && (g.span == 0 || g.span > coveredSpanMax)
}

// acceptsRecovery reports whether a recovery may begin. A state that has ever held or stored
// anything might belong to a live cluster that was named by mistake, however idle it is now. Force
// overrules only that: a recovery must neither stall a holder nor replace a newer record, such as
// the slot of a job's last run.
func (s *State) acceptsRecovery(force bool) bool {
	//fault:forced-restore-overwrites false
	if !s.isEmpty() {
		return false
	}
	return s.recovery.id == 0 && (force || !s.used)
}

// isEmpty reports whether nothing is held, awaited or stored.
func (s *State) isEmpty() bool {
	pairs, leases := s.space.Sizes()
	return s.locks.Len()+s.stored.Len()+s.jobs.Len()+pairs+leases == 0
}

// recover runs one step of a recovery. It changes nothing and returns StatusBusy if the state does
// not accept the recovery, or the step is out of order.
func (s *State) recover(c *api.Command) api.Result {
	r := &s.recovery
	begins := c.Nonce.Lo == 0
	switch {
	case r.id == c.Nonce.Hi && c.Nonce.Lo < r.next:
		return api.Result{Status: api.StatusOK} // a duplicate
	case begins && !s.acceptsRecovery(c.Force),
		!begins && (r.id != c.Nonce.Hi || c.Nonce.Lo != r.next || r.graceEnd != api.InstantMax):
		return api.Result{Status: api.StatusBusy}
	case c.AwaitsBackup():
		r.graceEnd = api.InstantMax
		return api.Result{Status: api.StatusOK}
	}
	if begins {
		s.beginRecovery(c)
	}
	r.next, r.graceEnd = c.Nonce.Lo+1, api.InstantMax
	if c.MaxHold != api.Forever {
		r.graceEnd = s.now.Add(c.MaxHold)
	}
	if values, ok := decodeInherited(c.Body, codec.StoredMark, codeStored); ok {
		s.inheritValues(values)
	} else if jobs, ok := decodeInherited(c.Body, codec.JobsMark, jobs.Code); ok {
		s.jobTable.Inherit(jobs)
	} else if holds, ok := decodeInherited(c.Body, codec.HoldsMark, codeCarriedHold); ok {
		//fault:restore-drops-holds skip
		s.carry(holds)
	} else if c.Body != "" {
		s.runKeyspace(c)
	}
	if c.MaxHold != api.Forever {
		//fault:carried-hold-never-ends skip
		s.timeCarriedHolds()
	}
	return api.Result{Status: api.StatusOK}
}

// beginRecovery moves all counters past the lost cluster's (I3).
func (s *State) beginRecovery(c *api.Command) {
	s.raiseCounters(c.Floor)
	s.gaps = []Gap{{To: s.lastToken}}
	s.recovery.id = c.Nonce.Hi
	s.recovery.addClusters(len(s.recovery.clusters), c.PastOrZero()) // after those it has superseded
	s.space.Forget((*keyspaceLocks)(s).Latest())
}

// endGracePeriod clears the grace period once it has passed.
func (s *State) endGracePeriod() {
	if s.recovery.graceEnd <= s.now {
		s.recovery.graceEnd = 0
	}
}

func (r *recovery) code(x *codec.Coder[[]byte]) {
	codec.Number(x, &r.id)
	codec.Number(x, &r.next)
	codec.Number(x, &r.graceEnd)
	codec.Texts(x, &r.clusters, codec.ClustersMax, codec.ClusterSizeMax)
}

// tokensUnknown exceeds the tokens that a cluster issues in the months after a backup, at 100,000
// per second.
const tokensUnknown = 1 << 40

// FloorAfter returns the floor for a cluster that replaces this state's. now is that cluster's
// Floor.
//
// Normally the result is now. But a counter that was ahead of its floor can have kept its lead, and
// if it still seems to be ahead, the clocks do not say how far it has moved since the backup.
func (s *State) FloorAfter(now api.Token) api.Token {
	floor := s.lastToken + 1
	if floor > now {
		floor += tokensUnknown
	}
	//fault:restore-forgets-lead false
	if s.floor > 0 && now > s.floor {
		floor += now - s.floor
	}
	return max(floor, now)
}

// Past returns the Past of a cluster that replaces this state's, which had the given ID.
func (s *State) Past(cluster string) api.Past {
	earlier := s.recovery.clusters
	return api.Past{Clusters: append([]string{cluster}, earlier[:min(len(earlier), codec.ClustersMax-1)]...)}
}

// coveredSpanMax is the longest span of a sessionless hold that LongestLease counts. Short holds
// are taken all the time, so there were probably others like them when the cluster was lost. Long
// ones are rare, and waiting for one would block all names for its sake.
const coveredSpanMax = 5 * 60 * api.Second

// LongestLease returns how long a cluster that replaces this state's must grant nothing, because
// clients might rely on holds that it does not know. It is the longest TTL of a session or an etcd
// lease, or span of a sessionless hold or waiter. Spans above five minutes and leases above
// api.TTLMax do not count: see Carried.
func (s *State) LongestLease() (longest api.Duration) {
	//fault:backup-forgets-wait false
	if s.recovery.graceEnd < api.InstantMax { // clients of the previous cluster (W2)
		longest = s.spanTo(s.recovery.graceEnd)
	}
	for ss := range s.sessions.Ascend {
		longest = max(longest, ss.ttl)
	}
	cover := func(span api.Duration) {
		//fault:long-hold-stops-all true
		if span <= coveredSpanMax {
			longest = max(longest, span)
		}
	}
	for g := range s.grants.Ascend {
		if g.session != api.ReservedSession {
			break // ReservedSession sorts first
		}
		if g.kind != holderNobody && !s.isParked(g) && !g.isDetached() { // nothing works under those
			cover(g.span)
		}
	}
	for w := range s.parked.Ascend {
		if w.manual != nil {
			cover(w.manual.TTL)
		} else if w.session == api.ReservedSession {
			cover(w.maxHold)
		}
	}
	return max(longest, api.Duration(s.space.LongestLease(int64(api.TTLMax))))
}

// Recovery from a backup carries over stored values, since a job that resumes needs its last
// checkpoint; jobs, since their alarms would otherwise be silenced; and holds without a session
// (carriedHold). They travel in the Body of OpRecover, after a mark from package codec.

// Inheritance returns all stored values, jobs and carried holds, split into bodies for OpRecover
// commands.
func (s *State) Inheritance() (bodies []string) {
	return slices.Concat(encodeInherited(s.stored.Ascend, codec.StoredMark, codeStored),
		encodeInherited(s.jobs.Ascend, codec.JobsMark, jobs.Code),
		encodeInherited(s.carriedHolds, codec.HoldsMark, codeCarriedHold))
}

// Inherited returns how many stored values and jobs Inheritance has.
func (s *State) Inherited() (values, jobs int) { return s.stored.Len(), s.jobs.Len() }

// encodeInherited starts a new body once one is a quarter full, which leaves room for the largest
// element.
func encodeInherited[E any, V ~func(*E) bool](
	all func(V), mark string, code func(*codec.Coder[string], *E),
) (bodies []string) {
	x := codec.Coder[string]{}
	flush := func() {
		if len(x.Out) > 0 {
			bodies = append(bodies, mark+string(x.Out))
		}
		x.Out = x.Out[:0]
	}
	all(func(e *E) bool {
		code(&x, e)
		if len(x.Out) > api.KeyspaceSizeMax/4 {
			flush()
		}
		return true
	})
	flush()
	return bodies
}

// decodeInherited decodes one body from Inheritance, if it has the mark.
func decodeInherited[E any](body, mark string, code func(*codec.Coder[[]byte], *E)) (all []*E, ok bool) {
	if !strings.HasPrefix(body, mark) {
		return nil, false
	}
	x := codec.Coder[[]byte]{In: []byte(body[len(mark):]), Reads: true} // its strings do not pin the entry
	for len(x.In) > 0 {
		all = append(all, read(&x, code))
	}
	return all, !x.Bad
}

// validRecoveryBody reports whether the Body of an OpRecover is well formed. Command.Validate
// cannot check that, because the body consists of the state's own records.
func validRecoveryBody(body string, level api.Level) bool {
	_, keys := DecodeKeyspaceRequest(body)
	_, values := decodeInherited(body, codec.StoredMark, codeStored)
	_, jobs := decodeInherited(body, codec.JobsMark, jobs.Code)
	carried, holds := decodeInherited(body, codec.HoldsMark, codeCarriedHold)
	if level < api.LevelParks && slices.ContainsFunc(carried, func(h *carriedHold) bool { return h.ticket != nil }) {
		return false
	}
	return body == "" || keys || values || jobs || holds
}

// inheritValues adds a lost cluster's values. Their timestamps mean nothing here, and are reset.
func (s *State) inheritValues(values []*stored) {
	for _, v := range values {
		v.at = s.now
		if v.token < s.gaps[0].To {
			s.putStored(v)
		}
	}
}

// A client without a session never learns that its cluster was lost. It relies on its hold until
// that expires, which can be never. If the grace period waited for that, a deployment freeze of two
// hours would stop all locks for two hours. So a recovery carries such holds into the new cluster,
// with their IDs, tokens and credentials. Each blocks only its own names, and its holder can extend
// and release it as before.
//
// The holder might have extended it just before the loss, so it gets its full span again. That
// counts from the end of the grace period, in which the holder cannot extend it. The end is known
// only with the last command of the recovery, so until then a carried hold has no deadline.
//
// The holder might also have released it since the backup. Without an expiry it then stays until an
// operator ends it: see BriefView.Unconfirmed.

// A carriedHold is one row of a grant on its way to a new cluster.
type carriedHold struct {
	spec     api.LockSpec
	kind     holderKind // holderClient or holderValue
	owner    string
	identity string
	id       api.GrantID
	token    api.Token
	key      api.Nonce
	proof    credential.Credential
	span     api.Duration // 0 means no expiry
	ticket   *ticket      // or nil; its deadline counts from the end of the grace period
}

// withTicket marks the kind of a carried hold that has a ticket.
const withTicket holderKind = 1 << 6

// carriedHolds visits the holds that a recovery from this state carries: those without a session in
// the order of their IDs, and then the resumed grants of sessions.
func (s *State) carriedHolds(visit func(*carriedHold) bool) {
	for g := range s.grants.Ascend {
		if g.session != api.ReservedSession {
			break // ReservedSession sorts first
		}
		h := s.carriedHoldOf(g)
		switch {
		case g.kind == holderNobody: // no client relies on it
			continue
		case g.kind == holderKey && s.space.EndsWithin(g.owner, int64(api.TTLMax)): // see LongestLease
			continue
		case g.kind == holderKey: // its key is not restored as a lock key, so only an operator can end it
			h.kind, h.owner, h.proof = holderClient, "etcd key "+g.owner, credential.Unprovable()
		}
		if !visit(h) {
			return
		}
	}
	//fault:restore-drops-resumed-lock skip
	s.carriedResumes(visit)
}

func (s *State) carriedHoldOf(g *grant) *carriedHold {
	h := &carriedHold{
		spec: s.specOf(g), kind: g.kind, owner: g.owner, identity: g.identity.Title(), id: g.id, token: g.token,
		key: g.key, proof: g.proof,
	}
	if g.until > 0 {
		h.span = min(max(g.span, s.spanTo(g.until), 1), api.KeyTTLMax)
	}
	if g.ticket != "" {
		t := *s.ticket(g.ticket)
		t.deadline = api.Instant(s.spanTo(t.deadline))
		h.ticket = &t
	}
	return h
}

// carriedResumes visits the grants that sessions have resumed, parked as if the sessions had ended.
func (s *State) carriedResumes(visit func(*carriedHold) bool) {
	for t := range s.tickets.Ascend {
		rows := s.namesOf(t.Session, t.Grant)
		if t.Session == api.ReservedSession || !s.staysDetached(rows[0]) {
			continue
		}
		for _, g := range rows {
			h := s.carriedHoldOf(g)
			h.owner, h.identity, h.key, h.proof = t.owner, t.identity, api.Nonce{}, credential.Unprovable()
			h.span, h.ticket = s.spanTo(t.deadline), t.parked()
			if !visit(h) {
				return
			}
		}
	}
}

func codeCarriedHold[T string | []byte](x *codec.Coder[T], h *carriedHold) {
	api.CodeSpec(x, &h.spec)
	kind := h.kind
	if h.ticket != nil {
		kind |= withTicket
	}
	codec.Number(x, &kind)
	if x.Reads && kind&withTicket != 0 {
		h.ticket = new(ticket)
	}
	if h.kind = kind &^ withTicket; h.ticket != nil {
		codeTicket(x, h.ticket)
	}
	x.Text(&h.owner, api.ValueSizeMax)
	x.Text(&h.identity, api.IdentitySizeMax)
	codec.Number(x, &h.id)
	codec.Number(x, &h.token)
	api.CodeNonce(x, &h.key)
	credential.Code(x, &h.proof)
	codec.Number(x, &h.span)
	x.Check(h.spec.Validate().Status == 0 && (h.kind == holderClient || h.kind == holderValue) &&
		h.id > 0 && h.token > 0 && h.span >= 0 && h.span <= api.KeyTTLMax)
}

// carry adds a lost cluster's holds. They were valid together there, and nothing else is held here.
// Quotas count them, but reject none: their holders rely on them.
func (s *State) carry(holds []*carriedHold) {
	s.steps += changeSteps * len(holds)
	for _, h := range holds {
		s.lastGrant = max(s.lastGrant, h.id)
		l := s.useLock(&h.spec)
		s.own(s.session(api.ReservedSession)) // loadGrant counts in it
		t := terms{key: h.key, proof: h.proof, span: h.span, identity: s.quotas.Identify(h.identity), doubt: doubtCarried}
		if h.ticket != nil {
			t.ticket, h.ticket.since = h.ticket.hash, s.now
			s.putTicket(*h.ticket, api.GrantRef{Grant: h.id})
		}
		g := &grant{
			era: s.era, id: h.id, kind: h.kind, owner: h.owner, token: h.token, since: s.now, terms: s.terms.keep(t),
			name: h.spec.Name, mode: h.spec.Mode, permits: h.spec.Permits, limit: h.spec.Limit,
		}
		s.loadGrant(g, l)
		s.noteGrant(api.ChangeGranted, g, api.StatusOK)
	}
}

// timeCarriedHolds sets the deadlines of the carried holds, once the grace period has an end. It
// can exceed an entry's budget, but no client is being served.
func (s *State) timeCarriedHolds() {
	for _, first := range s.grantsOf(api.ReservedSession) {
		if first.span == 0 {
			continue
		}
		if t := s.ticket(first.ticket); t != nil && t.deadline > 0 {
			later := *t
			later.deadline += s.recovery.graceEnd
			s.tickets.ReplaceOrInsert(&later)
		}
		until := s.recovery.graceEnd.Add(first.span)
		timer := s.timers.add(until, timerGrant, uint64(first.id), api.ReservedSession)
		for _, row := range s.namesOf(api.ReservedSession, first.id) {
			later := *row // row might be in a View
			later.era = s.era
			later.until = until
			later.timer = timer
			s.replaceGrant(&later)
			s.noteGrant(api.ChangeExtended, &later, api.StatusOK)
		}
	}
}

// A Carried describes one name of a hold that a recovery carries into the new cluster.
type Carried struct {
	Name string
	// Holder has the hold's identity, owner and token.
	Holder api.HolderView
	// Lasts counts from the end of the grace period. 0 means no expiry.
	Lasts api.Duration
}

// Carried returns the holds that a recovery from this state carries.
func (s *State) Carried() (all []Carried) {
	for h := range s.carriedHolds {
		all = append(all, h.describe())
	}
	return all
}

func (h *carriedHold) describe() Carried {
	shown := api.HolderView{Identity: h.identity, Owner: holder{kind: h.kind, owner: h.owner}.shown(), Token: h.token}
	return Carried{Name: h.spec.Name, Holder: shown, Lasts: h.span}
}

// Unconfirmed calls visit for the carried holds that never expire, and that their holders have not
// changed since the recovery. It examines about limit rows of the grants above after. It returns
// the last grant that it examined, or 0 if there are no more.
func (b BriefView) Unconfirmed(after api.GrantID, limit int, visit func(Carried)) (last api.GrantID) {
	v := b.of
	if v.recovery.id == 0 || len(v.gaps) == 0 {
		return 0
	}
	for g := range from(v.grants, &grant{id: after + 1}) {
		switch {
		case g.session != api.ReservedSession || g.token >= v.gaps[0].To: // carried grants have the lowest IDs
			return 0
		case limit <= 0 && g.id != last:
			return last
		case g.doubt == doubtCarried && g.span == 0:
			shown := api.HolderView{Identity: g.identity.Title(), Owner: g.holder().shown(), Token: g.token}
			visit(Carried{Name: g.name, Holder: shown})
		}
		limit, last = limit-1, g.id
	}
	return 0
}

// A cluster also replaces another without a backup, when two clusters of one fleet meet. The one
// that stays commits that verdict before it tells the other, so that no later leader decides
// differently.

// supersede executes OpSupersede. It leaves a recovery and its grace period as they are.
func (s *State) supersede(c *api.Command) api.Result {
	//fault:verdict-not-recorded skip
	s.recovery.addClusters(0, c.PastOrZero())
	s.skipHistory(c.Floor)
	return api.Result{Status: api.StatusOK}
}

// addClusters inserts predecessors at a position, and forgets the oldest beyond the limit. A known
// one stays where it is, so a delayed duplicate changes nothing.
func (r *recovery) addClusters(at int, past api.Past) {
	all := slices.Clone(r.clusters)
	for _, id := range past.Clusters {
		if !slices.Contains(all, id) {
			all = slices.Insert(all, at, strings.Clone(id)) // do not pin the entry
			at++
		}
	}
	r.clusters = all[:min(len(all), codec.ClustersMax)]
}
