package fsm

import (
	"cmp"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A manual hold is a value hold (valuehold.go) that its holder waits for in the queue. It might
// never expire, so no attempt to take it may be left over once its caller has a response. One
// OpAcquire with a ManualHold therefore takes it, finds it or changes it.
//
// The command's Nonce identifies the holder of this name (Hi) and its request (Lo):
//
//   - A holder never waits for itself. All its requests succeed with the first that is granted.
//   - A request takes effect once, like any with a Remembered key. If one attempt is refused, the
//     others leave the queue. A delayed one neither takes a freed lock nor undoes a later change.
//     A request that polls (api.ManualHold.Polls) survives its refusals.
//   - A node withdraws a hold that it has not reported: see [State.withdrawManualHold].

// holdManually executes an acquire with a ManualHold. A successful result has the hold's token.
func (s *State) holdManually(ss *session, c *api.Command, hash uint64) api.Result {
	key := idempotencyKey{api.ReservedSession, c.Nonce}
	_, executed := s.keys[key]
	//fault:manual-hold-repeats skip
	executed = executed || s.remembered(key) != nil
	g := s.valueHoldOf(c.Specs[0].Name)
	own := g != nil && g.key.Hi == c.Nonce.Hi
	switch {
	case executed && own:
		return api.Result{Status: api.StatusOK, Token: s.confirmManualHold(g).token}
	case executed:
		return api.Result{Status: api.StatusNotHeld}
	case c.Manual.Replaces != 0:
		return s.changeManualHold(c)
	case own:
		return s.joinManualHold(g, c.Nonce, c.Manual.TTL)
	}
	if refusal := s.checkManualHold(c); refusal.Status != 0 {
		return refusal
	}
	r := request{
		holder: holder{api.ReservedSession, holderPending, c.Owner}, identity: s.quotas.Identify(c.Identity),
		turn: turnLast, sender: ss.id, seq: c.Seq, key: c.Nonce,
		manual: &api.ManualHold{Value: strings.Clone(c.Manual.Value), TTL: c.Manual.TTL, Polls: c.Manual.Polls},
	}
	return s.admit(ss, s.session(api.ReservedSession), &r, c, hash)
}

// checkManualHold returns a rejection if a new manual hold must not be requested.
func (s *State) checkManualHold(c *api.Command) api.Result {
	if len(s.manualWaits(c.Nonce)) >= api.OwnerWaitersMax { // they end in one step
		return api.OverLimit(api.LimitOwnerWaiters, api.OwnerWaitersMax+1)
	}
	return s.checkAddedValues(c.Identity, addedValues{holds: 1, size: len(c.Manual.Value)})
}

// changeManualHold sets the value and expiry of a hold, which then belongs to this request.
func (s *State) changeManualHold(c *api.Command) api.Result {
	name, m := c.Specs[0].Name, c.Manual
	put := api.Write{Name: name, Kind: api.WritePut, Token: m.Replaces, Value: m.Value, TTL: m.TTL}
	if r := s.write(&api.Command{Session: c.Session, Identity: c.Identity, Writes: []api.Write{put}}); r.Status !=
		api.StatusOK {
		return r
	}
	g := s.valueHoldOf(name)
	s.endKey(g)
	later, changed := *g, *g.terms // g might be in a View
	changed.key = c.Nonce
	later.era, later.terms = s.era, s.terms.keep(changed)
	s.replaceGrant(&later)
	s.keys[later.idempotencyKey()] = later.id
	s.completeManualWaits(name, c.Nonce)
	return api.Result{Status: api.StatusOK, Token: later.token}
}

// joinManualHold completes a request for a hold that its holder already has. Both requests' callers
// rely on their TTLs, so the hold lasts for the longer one.
func (s *State) joinManualHold(g *grant, key api.Nonce, ttl api.Duration) api.Result {
	g = s.confirmManualHold(g)
	result := api.Result{Status: api.StatusOK, Token: g.token}
	if key != g.key && key.IsRemembered() {
		s.remember(idempotencyKey{api.ReservedSession, key})
	}
	if ttl != api.KeepTTL && g.until != 0 && (ttl == 0 || s.now.Add(ttl) > g.until) {
		s.moveEnd(g, s.endAfter(ttl))
	}
	return result
}

// asValueHold returns a request for a manual hold as it is granted: to its value.
func (s *State) asValueHold(r *request, name string) *request {
	granted := *r
	granted.holder = holder{api.ReservedSession, holderValue, r.manual.Value}
	granted.maxHold = max(0, r.manual.TTL)
	s.movePlaceholder(name, r.holder, 0, granted.holder)
	return &granted
}

// completeManualWaits ends the other waits of a holder that has got its manual hold.
func (s *State) completeManualWaits(name string, key api.Nonce) {
	for _, w := range s.manualWaits(key) {
		if w.manual == nil || w.specs[0].Name != name {
			s.refuseWaiter(w, api.StatusInvalid) // the key belongs to a different request
			continue
		}
		s.withdraw(w, api.StatusOK)
		s.wakeQueues(w)
		s.endWait(w, s.joinManualHold(s.valueHoldOf(name), w.key, w.manual.TTL))
	}
}

// manualWaits returns the waiters of the holder that a key identifies.
func (s *State) manualWaits(key api.Nonce) []*waiter {
	all := while(s.onBehalf, &waiter{request: request{key: api.Nonce{Hi: key.Hi}}},
		func(w *waiter) bool { return w.session == api.ReservedSession && w.key.Hi == key.Hi })
	s.steps += len(all)
	return all
}

// manualWaiters visits the waiters that have a codeManualWaiter record.
func (v *View) manualWaiters(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return w.manual == nil || visit(w) })
}

// codeManualWaiter codes what a waiter's record omits, since few need it.
func codeManualWaiter(x *codec.Coder[[]byte], w *waiter) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
	if x.Reads {
		w.manual = new(api.ManualHold)
	}
	api.CodeManualHold(x, w.manual)
}

func (s *State) loadManualWaiter(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if w == nil || w.kind != holderPending || w.manual != nil {
		return false
	}
	w.manual = record.manual
	return len(w.specs) == 1 && w.specs[0].Mode == api.Exclusive && w.key.Hi != 0
}

// An attempt to take a manual hold can commit after its caller has left, and the hold might never
// expire. Its node therefore withdraws it: with OpAbandon, or with a void OpRelease if it already
// has the response. Meanwhile the caller might be retrying through another node. If the retry comes
// first in the log, the hold stays. Otherwise the retry takes a new hold.
//
// # Safety
//
// Invariant: a withdrawal never ends a hold that a caller has been told it has.
//
// Assumptions:
//
//   - Every other successful attempt ends the grant's doubt, or replaces the grant. Enforced by
//     [State.confirmManualHold] and [State.moveEnd].
//   - A node reports a hold only if its own attempt has succeeded, never because of a read, and
//     does not withdraw that attempt. Enforced by the packages service and web.
//   - Only a node sends a void OpRelease for a hold. Package service refuses a client's Behalf.

// confirmManualHold protects a hold from withdrawal, and returns its current grant.
func (s *State) confirmManualHold(g *grant) *grant {
	if g.doubt != doubtOneAttempt {
		return g
	}
	later, changed := *g, *g.terms // g might be in a View
	changed.doubt = doubtNone
	later.era, later.terms = s.era, s.terms.keep(changed)
	s.replaceGrant(&later)
	return &later
}

// withdrawManualHold ends a hold for the attempt that took it, unless another attempt has found it.
func (s *State) withdrawManualHold(g *grant) (ended bool) {
	//fault:reported-hold-is-withdrawn false
	if g.doubt != doubtOneAttempt {
		return false
	}
	key := g.idempotencyKey()
	s.endGrant(g, api.StatusAbandoned)
	if m := s.tombstones[key]; m != nil { // the request is not used up, since its caller got nothing
		s.tombstonesByEnd.Delete(m)
		delete(s.tombstones, key)
	}
	return true
}

// voidManualHold is withdrawManualHold for an OpRelease. It ignores every other kind of release.
func (s *State) voidManualHold(c *api.Command) (ended bool) {
	if !c.Void || c.Behalf != api.BehalfNobody {
		return false
	}
	g := s.valueHoldOf(c.Specs[0].Name)
	return g != nil && g.id == c.Grant && s.withdrawManualHold(g)
}

// A manual hold has no session, so its credential is a hold key: a string that its holder chose.
// The hold's value (see valuehold.go) begins with the hash of that key. It keeps everyone
// out without using the resource itself, so its holder can work under it: an acquire of the lock or
// of permits that presents the key is a guest of the hold, which is its host.
//
// A guest is an ordinary hold alongside its host, with its own session and token. Guests exclude
// each other, and are served in arrival order. They overtake the other waiters, which are waiting
// for the host anyway.
//
// The two end independently. Suppose anna freezes "deploy" for an hour, starts a deployment after
// 59 minutes, and ben is waiting. When the freeze expires, her deployment still holds the lock, so
// ben keeps waiting. Guests that are still in the queue then become ordinary waiters. Deadlock
// detection treats them as such from the start, since the host can end at any time.

const (
	// keyHashMark precedes the hash in a host's value, which is a JSON object: see admin.Note.
	keyHashMark = `{"KeyHash":"`
)

// keyHashOf returns the hash of the hold key that a value begins with, or "".
func keyHashOf(value string) string {
	if rest, ok := strings.CutPrefix(value, keyHashMark); ok && len(rest) >= codec.KeyHashSize {
		return rest[:codec.KeyHashSize]
	}
	return ""
}

// keyHash returns the hash of a host's hold key, or "" for any other grant, and for nil.
func (g *grant) keyHash() string {
	if g == nil || g.kind != holderValue {
		return ""
	}
	return keyHashOf(g.owner)
}

// presentedKeyHash returns a copy of the hash that a backend put in place of c's hold key, or "".
// Text of any other size matches no hold, and would make a waiter's snapshot record invalid.
func presentedKeyHash(c *api.Command) string {
	if len(c.HoldKey) != codec.KeyHashSize {
		return ""
	}
	return strings.Clone(c.HoldKey)
}

// isGuestOf reports whether a request for a spec is a guest of the lock's host.
func (r *request) isGuestOf(l *lock, spec *api.LockSpec) bool {
	return r.mayBeGuest(spec) && r.keyHash == l.valueHold().keyHash()
}

// mayBeGuest reports whether a request has a hold key, and is a session's own for an exclusive
// lock or for permits. A shared guest would turn the host's lock into a shared one.
func (r *request) mayBeGuest(spec *api.LockSpec) bool {
	return r.keyHash != "" && spec.Mode != api.Shared && r.sender == r.session
}

// isGuest reports whether a hold by h would be alongside a host. The keyspace has only the host's
// placeholder then: a later one would sort behind the waiters that the guest has overtaken (I10).
func (l *lock) isGuest(h *holder) bool { return h.kind != holderValue && l.valueHold() != nil }

// hasGuest reports whether a name has both a host and a guest.
func (s *State) hasGuest(name string) bool {
	l := s.lock(name)
	return l != nil && l.holds > 1 && l.valueHold() != nil
}

// admitsGuest reports whether a request that presents the key of l's host can be granted now.
func (s *State) admitsGuest(l *lock, r *request) bool {
	first := s.firstGuest(l)
	return l.holds == 1 && (first == nil || !first.before(r))
}

// nextGuest returns a guest that can be granted now, or nil.
func (s *State) nextGuest(l *lock) *waiter {
	if s.guests.Len() == 0 {
		return nil
	}
	if guest := s.firstGuest(l); guest != nil && s.grantable(guest) {
		return guest
	}
	return nil
}

// firstGuest returns the first waiter that presents the key of l's host, or nil.
func (s *State) firstGuest(l *lock) *waiter {
	hash := l.valueHold().keyHash()
	if hash == "" {
		return nil
	}
	first := &queueEntry{waiter: &waiter{request: request{keyHash: hash}}, spec: &api.LockSpec{Name: l.name}}
	for e := range from(s.guests, first) {
		if e.spec.Name == l.name && e.waiter.keyHash == hash {
			return e.waiter
		}
		break
	}
	return nil
}

// guestLess orders by name, key and turn.
func guestLess(a, b *queueEntry) bool {
	return cmp.Or(cmp.Compare(a.spec.Name, b.spec.Name), cmp.Compare(a.waiter.keyHash, b.waiter.keyHash),
		cmp.Compare(a.waiter.turn, b.waiter.turn)) < 0
}

// indexGuest adds a waiter to State.guests, for each name of which it may be a guest.
func (s *State) indexGuest(w *waiter) {
	for i := 0; w.keyHash != "" && i < len(w.entries); i++ {
		if w.mayBeGuest(&w.specs[i]) && !s.isAbsent(w) {
			s.guests.ReplaceOrInsert(&w.entries[i])
		}
	}
}

// unindexGuest undoes indexGuest.
func (s *State) unindexGuest(w *waiter) {
	for i := 0; w.keyHash != "" && i < len(w.entries); i++ {
		s.guests.Delete(&w.entries[i])
	}
}

// leavePlaceholder disposes of an ended hold's placeholder. A host leaves it to its guest, or the
// first key in the queue would seem to hold the lock.
func (s *State) leavePlaceholder(l *lock, ended *grant) {
	if ended.kind == holderValue && l.holds > 0 {
		s.movePlaceholder(l.name, ended.holder(), 0, s.firstHold(l.name).holder())
	} else {
		s.removePlaceholder(ended.name, ended.holder(), 0)
	}
}

// waitingGuests visits the waiters that have a hold key.
func (v *View) waitingGuests(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return w.keyHash == "" || visit(w) })
}

// codeGuest codes what a waiter's record omits, since few need it.
func codeGuest(x *codec.Coder[[]byte], w *waiter) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
	x.Text(&w.keyHash, codec.KeyHashSize)
	x.Check(len(w.keyHash) == codec.KeyHashSize)
}

func (s *State) loadGuest(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if w == nil || w.keyHash != "" {
		return false
	}
	w.keyHash = record.keyHash
	s.indexGuest(w)
	return true
}

// guests checks that State.guests has exactly the queue entries of possible guests (I5).
func (c *checker) guests() {
	entries := 0
	for e := range c.s.queues.Ascend {
		if !e.waiter.mayBeGuest(e.spec) || c.s.isAbsent(e.waiter) {
			continue
		}
		entries++
		if !c.s.guests.Has(e) {
			c.broken("I5: waiter %d has a hold key, and is not indexed for %q", e.waiter.turn, e.spec.Name)
		}
	}
	if entries != c.s.guests.Len() {
		c.broken("I5: %d queue entries have a hold key, and %d are indexed", entries, c.s.guests.Len())
	}
}

// isManual implements api.HolderView.Manual. No command depends on it.
//
// A value cannot say who wrote it, because a Redis client can store any JSON. But only an acquire
// gives a value hold a key (keyHashOf), and backups keep that.
func (g *grant) isManual() bool {
	return g.kind == holderValue && (g.key != api.Nonce{} || g.doubt == doubtCarried && isEarlierNote(g.owner))
}

// isEarlierNote reports whether a value is exactly what earlier formats stored, without a key, for
// a manual hold or a Terraform run.
func isEarlierNote(value string) bool {
	return (strings.HasPrefix(value, keyHashMark) || strings.HasPrefix(value, `{"ID":"`)) &&
		strings.Contains(value, `,"Who":"`) &&
		(strings.Contains(value, `,"Operation":"hold"`) || strings.Contains(value, `,"Operation":"OperationType`))
}
