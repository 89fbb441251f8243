package fsm

import (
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
//   - A node withdraws a hold that it has not reported: see manual_withdraw.go.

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
