package fsm

import (
	"cmp"
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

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
