package fsm

import "strings"

// A manual hold is a key (see write.go) that its holder waits for in the queue. It might never
// expire, so no attempt to take it may be left over once its caller has a response. One OpAcquire
// with a ManualHold therefore takes it, finds it or changes it.
//
// The command's Nonce identifies the holder of this name (Hi) and its request (Lo):
//
//   - A holder never waits for itself. All its requests succeed with the first that is granted.
//   - A request takes effect once, like any with a Remembered key. If one attempt is refused, the
//     others leave the queue. A delayed one neither takes a freed lock nor undoes a later change.
//   - Abandoning an attempt does not end its hold, which another attempt might have reported.

// A ManualHold makes a sessionless OpAcquire of one name create a key.
type ManualHold struct {
	Value string
	// TTL counts from the grant. 0 means no expiry. KeepTTL keeps an existing hold's expiry, and
	// otherwise means 0.
	TTL Duration
	// Replaces, if not 0, is the token of the holder's key, which the command changes instead of
	// waiting. If the key has another token, the status is StatusBusy and the request can be
	// resent.
	Replaces Token
}

func codeManualHold[T string | []byte](x *coder[T], m *ManualHold) {
	x.text(&m.Value, ValueSizeMax)
	signed(x, &m.TTL)
	number(x, &m.Replaces)
}

func (c *Command) validateManualHold() Result {
	switch m := c.Manual; {
	case c.Op != OpAcquire, c.Behalf != BehalfNobody, c.Nonce.Hi == 0,
		len(c.Specs) != 1, c.Specs[0].Mode != Exclusive,
		c.MaxHold != 0, c.MinHold != 0, c.Need != 0, c.Converts != 0:
		return Result{Status: StatusInvalid}
	case len(m.Value) > ValueSizeMax:
		return invalid(LimitValue)
	case m.TTL < KeepTTL || m.TTL > KeyTTLMax:
		return invalid(LimitMaxHold)
	}
	return Result{}
}

// holdManually executes an acquire with a ManualHold. A successful result has the key's token.
func (s *State) holdManually(ss *session, c *Command, hash uint64) Result {
	key := idempotencyKey{ReservedSession, c.Nonce}
	_, executed := s.keys[key]
	//fault:manual-hold-repeats skip
	executed = executed || s.remembered(key) != nil
	g := s.keyHold(c.Specs[0].Name)
	own := g != nil && g.key.Hi == c.Nonce.Hi
	switch {
	case executed && own:
		return Result{Status: StatusOK, Token: g.token}
	case executed:
		return Result{Status: StatusNotHeld}
	case c.Manual.Replaces != 0:
		return s.changeManualHold(c)
	case own:
		return s.joinManualHold(g, c.Nonce, c.Manual.TTL)
	}
	if refusal := s.checkManualHold(c); refusal.Status != 0 {
		return refusal
	}
	r := request{
		holder: holder{ReservedSession, holderPending, c.Owner}, identity: s.quotas.Identify(c.Identity),
		turn: turnLast, sender: ss.id, seq: c.Seq, key: c.Nonce, keyHash: c.keyHash(),
		manual: &ManualHold{Value: strings.Clone(c.Manual.Value), TTL: c.Manual.TTL},
	}
	return s.admit(ss, s.session(ReservedSession), &r, c, hash)
}

// checkManualHold returns a rejection if a new manual hold must not be requested.
func (s *State) checkManualHold(c *Command) Result {
	if position := s.guardConflict(c.Specs, false); position > 0 {
		return Result{Status: StatusGuarded, Position: position}
	}
	if len(s.manualWaits(c.Nonce)) >= OwnerWaitersMax { // they end in one step
		return Result{Status: StatusLimit, Limit: LimitNameWaiters, Value: OwnerWaitersMax + 1}
	}
	return s.checkAddedKeys(c.Identity, addedKeys{keys: 1, size: len(c.Manual.Value)})
}

// changeManualHold sets the value and expiry of a key, which then belongs to this request.
func (s *State) changeManualHold(c *Command) Result {
	name, m := c.Specs[0].Name, c.Manual
	put := Write{Name: name, Kind: WritePut, Token: m.Replaces, Value: m.Value, TTL: m.TTL}
	if r := s.write(&Command{Session: c.Session, Identity: c.Identity, Writes: []Write{put}}); r.Status != StatusOK {
		return r
	}
	g := s.keyHold(name)
	s.endKey(g)
	later, changed := *g, *g.terms // g might be in a View
	changed.key = c.Nonce
	later.era, later.terms = s.era, changed.keep()
	s.replaceGrant(&later)
	s.keys[later.idempotencyKey()] = later.id
	s.completeManualWaits(name, c.Nonce)
	return Result{Status: StatusOK, Token: later.token}
}

// joinManualHold completes a request for a hold that its holder already has. Both requests' callers
// rely on their TTLs, so the hold lasts for the longer one.
func (s *State) joinManualHold(g *grant, key Nonce, ttl Duration) Result {
	result := Result{Status: StatusOK, Token: g.token}
	if key != g.key && key.isRemembered() {
		s.remember(idempotencyKey{ReservedSession, key})
	}
	if ttl != KeepTTL && g.until != 0 && (ttl == 0 || s.now.Add(ttl) > g.until) {
		s.moveEnd(g, s.endAfter(ttl), nil)
	}
	return result
}

// asKey returns a request for a manual hold as it is granted: to the key's value.
func (s *State) asKey(r *request, name string) *request {
	granted := *r
	granted.holder = holder{ReservedSession, holderValue, r.manual.Value}
	granted.maxHold = max(0, r.manual.TTL)
	s.movePlaceholder(name, r.holder, 0, granted.holder)
	return &granted
}

// completeManualWaits ends the other waits of a holder that has got its manual hold.
func (s *State) completeManualWaits(name string, key Nonce) {
	for _, w := range s.manualWaits(key) {
		if w.manual == nil || w.specs[0].Name != name {
			s.refuseWaiter(w, StatusInvalid) // the key belongs to a different request
			continue
		}
		s.withdraw(w, StatusOK)
		s.wakeQueues(w)
		s.endWait(w, s.joinManualHold(s.keyHold(name), w.key, w.manual.TTL))
	}
}

// manualWaits returns the waiters of the holder that a key identifies.
func (s *State) manualWaits(key Nonce) []*waiter {
	all := while(s.onBehalf, &waiter{request: request{key: Nonce{Hi: key.Hi}}},
		func(w *waiter) bool { return w.session == ReservedSession && w.key.Hi == key.Hi })
	s.steps += len(all)
	return all
}

// manualWaiters visits the waiters that have a codeManualWaiter record.
func (v *View) manualWaiters(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return w.manual == nil || visit(w) })
}

// codeManualWaiter codes what a waiter's record, whose format is frozen, has no room for.
func codeManualWaiter(x *coder[[]byte], w *waiter) {
	number(x, &w.sender)
	number(x, &w.seq)
	if x.reads {
		w.manual = new(ManualHold)
	}
	codeManualHold(x, w.manual)
}

func (s *State) loadManualWaiter(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if s.level < LevelSecond || w == nil || w.kind != holderPending || w.manual != nil {
		return false
	}
	w.manual = record.manual
	return len(w.specs) == 1 && w.specs[0].Mode == Exclusive && w.key.Hi != 0
}
