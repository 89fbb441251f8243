package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/credential"
)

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
}

// carriedHolds visits the holds that a recovery from this state carries, in the order of their IDs.
func (s *State) carriedHolds(visit func(*carriedHold) bool) {
	for g := range s.grants.Ascend {
		if g.session != api.ReservedSession {
			return // ReservedSession sorts first
		}
		h := &carriedHold{
			spec: api.LockSpec{
				Name: g.name, Kind: s.lock(g.name).kindOf(g.mode), Mode: g.mode, Permits: g.permits, Limit: g.limit,
			},
			kind: g.kind, owner: g.owner, identity: g.identity.Title(), id: g.id, token: g.token, key: g.key, proof: g.proof,
		}
		if g.until > 0 {
			h.span = min(max(g.span, s.spanTo(g.until), 1), api.KeyTTLMax)
		}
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
}

func codeCarriedHold[T string | []byte](x *codec.Coder[T], h *carriedHold) {
	api.CodeSpec(x, &h.spec)
	codec.Number(x, &h.kind)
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

// Carried returns the holds that a recovery from this state carries, oldest first.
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
