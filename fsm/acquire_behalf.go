package fsm

import (
	"cmp"
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// An idempotencyKey identifies an acquire on behalf of another across nodes.
type idempotencyKey struct {
	session api.SessionID
	key     api.Nonce
}

func (g *grant) idempotencyKey() idempotencyKey { return idempotencyKey{g.session, g.key} }

// holderOf returns the session that a command's grant belongs to. A command for another session
// must carry that session's secret. For ReservedSession, see entitled.
func (s *State) holderOf(ss *session, c *api.Command) (*session, api.Status) {
	switch c.Behalf {
	case api.BehalfNobody:
		return s.session(api.ReservedSession), 0
	case api.BehalfAnother:
		if to := s.session(c.For); to != nil && to.secret == c.Secret {
			return to, 0
		}
		return nil, api.StatusBadBeneficiary
	default:
		return ss, 0
	}
}

// entitled returns the rows of a grant for a command that changes it, or nil if the sender has no
// right to it. Events and listings reveal every grant ID, so an ID is not a credential. For a
// session's grants, the sender has presented the secret (see holderOf). ReservedSession holds the
// grants of all sessionless clients, so each has its own proof.
func (s *State) entitled(of api.SessionID, g api.GrantID, proof uint64) []*grant {
	rows := s.namesOf(of, g)
	if of == api.ReservedSession && len(rows) > 0 && !rows[0].proof.Accepts(proof) {
		return nil
	}
	return rows
}

// resolveOnBehalf completes an acquire on behalf of another if it is a retry, or for a manual hold.
// Any other continues as an ordinary acquire.
func (s *State) resolveOnBehalf(ss, to *session, c *api.Command, hash uint64) (result api.Result, done bool) {
	if c.Manual != nil {
		return s.holdManually(ss, c, hash), true
	}
	if again, found := s.grantedBefore(to, c.Nonce, c.Proof, c.Specs, c.Need); found {
		return again, true
	}
	if s.remembered(idempotencyKey{to.id, c.Nonce}) != nil {
		return api.Result{Status: api.StatusNotHeld}, true
	}
	return api.Result{}, false
}

// grantedBefore finds the grant of an earlier acquire with this key. An HTTP client that gets no
// response retries, possibly through another node whose session never saw the first attempt.
func (s *State) grantedBefore(
	to *session, key api.Nonce, proof uint64, specs []api.LockSpec, need uint32,
) (api.Result, bool) {
	id, found := s.keys[idempotencyKey{to.id, key}]
	if !found {
		return api.Result{}, false
	}
	rows := s.namesOf(to.id, id)
	result := api.Result{Status: api.StatusOK, Grant: id, Until: rows[0].until, Count: 1}
	if to.id != api.ReservedSession {
		result.Session = to.id
	}
	var rest []byte
	names, which := 0, api.SpecSet(0)
	for i := range specs {
		row := rowNamed(rows, &specs[i])
		if row == nil {
			continue
		}
		names, which = names+1, which|1<<i
		if names == 1 {
			result.Token = row.token
		} else {
			rest = row.token.AppendTo(rest)
		}
	}
	asked := (&request{need: need}).needed(len(specs))
	if names != asked || len(rows) != asked || !rows[0].proof.Accepts(proof) {
		return api.Result{Status: api.StatusInvalid}, true // the key belongs to a different request
	}
	result.Rest = api.Tokens(rest)
	if need > 0 {
		result.Include(which)
	}
	return result, true
}

// completeDuplicates ends the waits that have the same key as a new grant. They are duplicates of
// its acquire that came through other nodes, and would otherwise get a second grant.
func (s *State) completeDuplicates(to *session, key api.Nonce) {
	if key == (api.Nonce{}) {
		return
	}
	for _, w := range s.duplicatesOf(idempotencyKey{to.id, key}) {
		s.withdraw(w, api.StatusOK)
		s.wakeQueues(w)
		r, _ := s.grantedBefore(to, w.key, w.proof, w.specs, w.need)
		s.endWait(w, r)
	}
}

// endKey retires the idempotency key of a grant that has ended.
func (s *State) endKey(g *grant) {
	if g.key != (api.Nonce{}) {
		delete(s.keys, g.idempotencyKey())
		if g.key.IsRemembered() && s.session(g.session) != nil {
			s.remember(g.idempotencyKey())
		}
	}
}

func rowNamed(rows []*grant, spec *api.LockSpec) *grant {
	for _, row := range rows {
		if row.name == spec.Name && row.mode == spec.Mode && row.permits == spec.Permits {
			return row
		}
	}
	return nil
}

// duplicatesOf returns the waiters with this key, in arrival order.
func (s *State) duplicatesOf(k idempotencyKey) []*waiter {
	p := &s.probe.waiter
	p.session = k.session
	p.key = k.key
	p.turn = 0
	return while(s.onBehalf, p, func(w *waiter) bool { return w.session == k.session && w.key == k.key })
}

// isDuplicate reports whether a request with this key is already waiting. Duplicates share its
// result.
func (s *State) isDuplicate(k idempotencyKey) bool {
	if k.key == (api.Nonce{}) {
		return false
	}
	p := &s.probe.waiter
	p.session = k.session
	p.key = k.key
	p.turn = 0
	for w := range from(s.onBehalf, p) {
		return w.session == k.session && w.key == k.key
	}
	return false
}

func onBehalfLess(a, b *waiter) bool {
	return cmp.Or(cmp.Compare(a.session, b.session), compareNonces(a.key, b.key), cmp.Compare(a.turn, b.turn)) < 0
}

// A client can choose its own idempotency key, such as HTTP's Idempotency-Key, so that a duplicate
// of its request has no effect. The network can deliver a duplicate long after the grant was
// released, so the state keeps a tombstone for the key for TombstoneTTL after the request has
// ended.

func compareNonces(n api.Nonce, m api.Nonce) int {
	return cmp.Or(cmp.Compare(n.Hi, m.Hi), cmp.Compare(n.Lo, m.Lo))
}

// A tombstone records a request that has ended. It is immutable.
type tombstone struct {
	idempotencyKey
	until api.Instant // when it expires
}

func tombstoneLess(a, b *tombstone) bool {
	return cmp.Or(cmp.Compare(a.until, b.until), cmp.Compare(a.session, b.session), compareNonces(a.key, b.key)) < 0
}

// remember adds a tombstone. If there are too many, it drops the oldest.
func (s *State) remember(of idempotencyKey) {
	if old := s.tombstones[of]; old != nil {
		s.tombstonesByEnd.Delete(old)
	}
	m := &tombstone{idempotencyKey: of, until: s.now.Add(TombstoneTTL)}
	s.tombstones[of] = m
	s.tombstonesByEnd.ReplaceOrInsert(m)
	for range 2 { // tombstones have no timers, and there can be a million: remove them incrementally
		oldest, found := s.tombstonesByEnd.Min()
		if !found || oldest.until > s.now && s.tombstonesByEnd.Len() <= TombstonesMax {
			return
		}
		s.tombstonesByEnd.Delete(oldest)
		delete(s.tombstones, oldest.idempotencyKey)
	}
}

// rememberOpen keeps a delayed duplicate of an ended session's OpOpen from opening another session,
// in which the requests behind it would execute again. A session without an identity belongs to the
// process that runs the backend, and sends nothing before it knows its ID. It needs no tombstone,
// which every process that uses lockapi/local would have to load.
func (s *State) rememberOpen(ss *session) {
	if ss.identity != nil {
		s.remember(openKey(ss.nonce, &ss.secret))
	}
}

// openKey returns the key of an OpOpen's tombstone. A client chooses the nonce, and must not be
// able to block another's request. So the key includes the secret, and names no real session.
func openKey(n api.Nonce, secret *api.Secret) idempotencyKey {
	n.Lo = codec.MixString(n.Lo, string(secret[:]))
	return idempotencyKey{session: math.MaxUint64, key: n.Remembered()}
}

// refuseKey ends an acquire on behalf of another whose client was refused the lock. Its waiting
// duplicates leave the queue, and later ones have no effect.
func (s *State) refuseKey(r *request, why api.Status) {
	if !r.key.IsRemembered() || r.manual != nil && r.manual.Polls {
		return
	}
	k := idempotencyKey{r.session, r.key}
	s.remember(k)
	for _, w := range s.duplicatesOf(k) {
		s.refuseWaiter(w, why)
	}
}

// remembered returns the key's unexpired tombstone, or nil.
func (s *State) remembered(of idempotencyKey) *tombstone {
	if m := s.tombstones[of]; m != nil && m.until > s.now {
		return m
	}
	return nil
}
