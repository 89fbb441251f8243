package fsm

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// Guarded names are also locked in a Redis server, by clients that know nothing of lockd. There, a
// key with the lock's name exists while the lock is held. A mirror, outside this package, writes
// that key for lockd's holders.
//
// A guarded name is therefore never granted just because it is free here. The first waiter gets it
// when OpConfirm reports that its key was written, and only for as long as the key is certain to
// exist. Later OpConfirms extend that time. Machine time can stop while the key expires, so a
// client cannot rely on the deadline alone. The result includes the machine time before the write
// (Since), from which the client counts on its own clock.
//
// The key also contains the waiter's turn. A turn is never reused, so delayed writes from a mirror
// that was presumed dead do no harm.

// A guard is the extra state of a guarded name's grant. It is immutable. All grants of a hold have
// equal guards, except for own.
type guard struct {
	turn  api.WaiterID // for which the key was written
	since api.Instant  // the key was written after this time
	until api.Instant  // and exists at least until this time
	own   api.Instant  // when the grant's own MaxHold ends; 0 means never
}

// join returns the guard for a grant whose own deadline is own, and when that grant ends.
func (k guard) join(own api.Instant) (*guard, api.Instant) {
	k.own = own
	if own == 0 {
		return &k, k.until
	}
	return &k, min(own, k.until)
}

// turn returns a guarded grant's turn, or 0.
func (g *grant) turn() api.WaiterID {
	if g.guard == nil {
		return 0
	}
	return g.guard.turn
}

// basis returns the time from which a guarded grant's deadline was counted, or 0.
func (g *grant) basis() api.Instant {
	if g.guard == nil {
		return 0
	}
	return g.guard.since
}

// guardIsValid checks I10 for one grant.
func (g *grant) guardIsValid(s *State) bool {
	k := g.guard
	if k == nil {
		return true
	}
	_, ends := k.join(k.own)
	return k.turn > 0 && k.turn <= s.lastWaiter && k.since <= s.now && g.until > 0 && g.until == ends &&
		g.mode == api.Exclusive && s.guards(g.name)
}

// sameKey reports whether two grants of one hold have the same key, or both have none.
func sameKey(a, b *grant) bool {
	if a.guard == nil || b.guard == nil {
		return a.guard == b.guard
	}
	return a.guard.turn == b.guard.turn && a.guard.since == b.guard.since && a.guard.until == b.guard.until
}

// guards reports whether a name is guarded.
func (c *content) guards(name string) bool {
	return slices.ContainsFunc(c.guarded, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// guardsSpec reports whether a spec is for a guarded name. A prefix lock has no key.
func (c *content) guardsSpec(spec *api.LockSpec) bool {
	return c.guards(spec.Name) && spec.Kind != api.KindPrefix
}

// guardConflict returns the index of the first guarded name in a request that must not include one,
// or api.NoSpec. Each name has one key, and each key serves one request.
func (s *State) guardConflict(specs []api.LockSpec, self bool) int {
	if len(s.guarded) == 0 {
		return api.NoSpec
	}
	plain := self && len(specs) == 1 && specs[0].Mode == api.Exclusive
	return slices.IndexFunc(specs, func(spec api.LockSpec) bool { return !plain && s.guardsSpec(&spec) })
}

// mayHaveKey reports whether an acquire may include a guarded name.
func mayHaveKey(c *api.Command) bool {
	return c.Behalf == api.BehalfSelf && c.MinHold == 0 && c.Converts == 0 && (c.Job == nil || c.Job.Tick == nil)
}

// mayHaveKey reports whether w may wait for a guarded name.
func (w *waiter) mayHaveKey() bool {
	return w.ofSession() && w.minHold == 0 && !w.isConversion() && !w.run.isScheduled()
}

// needsKey reports whether only OpConfirm can grant a request. The owner of a guarded name can
// re-enter it immediately.
func (s *State) needsKey(r *request, spec *api.LockSpec) bool {
	if !s.guards(spec.Name) || spec.Kind == api.KindPrefix {
		return false
	}
	l := s.lock(spec.Name)
	return l == nil || s.ownHold(l, &r.holder) == nil
}

// joinGuard returns the guard of a new grant, or nil if the name is not guarded, and caps the
// deadline in r at the key's. key is nil on re-entry.
func (s *State) joinGuard(specs []api.LockSpec, of *request, key *guard, r *api.Result) *guard {
	if key == nil && len(s.guarded) > 0 && len(specs) == 1 {
		if l := s.lock(specs[0].Name); l != nil {
			if g := s.ownHold(l, &of.holder); g != nil {
				key = g.guard
			}
		}
	}
	if key == nil {
		return nil
	}
	r.Since = key.since
	key, r.Until = key.join(r.Until)
	return key
}

// confirm grants a name to the waiter whose key was written, or extends the hold with that turn.
// The status is StatusOK if Turn holds the name, StatusBusy if it still waits behind others,
// StatusNotHeld if it does neither and its key can be deleted, or StatusTimeout if the confirmation
// is stale and was ignored.
func (s *State) confirm(c *api.Command) api.Result {
	name, until := c.Specs[0].Name, c.Since.Add(c.MaxHold)
	holds, w := s.turnOf(name, c.Turn)
	switch {
	case c.Since > s.now:
		return api.Result{Status: api.StatusInvalid}
	case len(holds) == 0 && (w == nil || s.isEnding(w)):
		return api.Result{Status: api.StatusNotHeld}
	case c.MaxHold > 0 && until <= s.now,
		// The client counts from a command applied before Since, possibly this acquire.
		w != nil && c.Since <= w.since,
		len(holds) > 0 && c.Since < holds[0].guard.since:
		return api.Result{Status: api.StatusTimeout}
	case c.MaxHold == 0:
		return s.denyTurn(holds, w)
	case w != nil:
		if !s.isNext(w) || s.holdBack(w) {
			return api.Result{Status: api.StatusBusy}
		}
		s.grantWaiter(w, name, &guard{turn: w.turn, since: c.Since, until: until})
		return api.Result{Status: api.StatusOK}
	}
	for _, g := range holds {
		if until > g.guard.until { // never shorten: a client might rely on the later deadline
			later := *g.guard
			later.since, later.until = c.Since, until
			s.moveEnd(g, later.own, &later)
		}
	}
	return api.Result{Status: api.StatusOK}
}

// denyTurn records that another client holds, or might hold, a turn's key.
func (s *State) denyTurn(holds []*grant, w *waiter) api.Result {
	switch {
	case w == nil:
		s.revoke(holds)
	case w.try || w.awaitsRecall:
		s.refuseWaiter(w, api.StatusBusy)
	case !w.denied:
		s.dequeue(w)
		told := *w // w might be in a View
		told.denied = true
		s.enqueue(&told)
	}
	return api.Result{Status: api.StatusOK}
}

// revoke ends the grants of a guarded hold, but frees the name no earlier than their expiry would
// have. The client might miss the event, or still be stopping its work, when Redis lets the next
// waiter have the key.
func (s *State) revoke(holds []*grant) {
	for _, g := range holds[:len(holds)-1] {
		s.loseGrant(g, api.StatusForced)
	}
	last := holds[len(holds)-1]
	s.notifyOfLoss(last, api.StatusForced)
	//fault:revoked-name-is-freed-early last.guard.until -> last.until
	s.endGrantKeeping(last, api.StatusForced, last.guard.until)
}

// isNext reports whether a waiter for a guarded name lacks only its key.
func (s *State) isNext(w *waiter) bool {
	l := s.lock(w.specs[0].Name)
	return l.fits(api.Exclusive, 0, 0) && !s.overtakes(l, &w.request) && s.gateOf(&w.request, l.name) == ""
}

// renumber gives a new turn to a waiter for a guarded name that has passed its gates. Later turns
// might have held the name meanwhile, and a mirror replaces and deletes keys on the premise that
// they are granted in order.
func (s *State) renumber(w *waiter) { s.joinQueues(s.renumbered(w)) }

// renumbered withdraws a waiter, and returns a copy with the next turn that is in no queue yet.
func (s *State) renumbered(w *waiter) *waiter {
	s.withdraw(w, api.StatusQueued)
	s.lastWaiter++
	if ss := s.session(w.sender); ss != nil && w.turn <= ss.lastInterrupted {
		s.own(ss).lastInterrupted = s.lastWaiter // this also marks its later waits, which is harmless
	}
	again := *w // w might be in a View
	again.turn, again.since = s.lastWaiter, s.now
	return &again
}

// isUnconfirmed reports whether the name that w waits for might be free: it is free here, and the
// mirror never reported another client's key. The client must then not get "busy", since it might
// leave its work to a holder that does not exist.
func (s *State) isUnconfirmed(w *waiter) bool {
	return !w.denied && s.guardsSpec(&w.specs[0]) && s.isNext(w)
}

// turnOf returns the grants of the hold with this turn, or its waiter.
func (s *State) turnOf(name string, turn api.WaiterID) (holds []*grant, w *waiter) {
	l := s.lock(name)
	if l == nil || l.kind == api.KindPrefix || !s.guards(name) {
		return nil, nil
	}
	l.holders.each(nil, func(g *grant) bool {
		if g.turn() == turn {
			holds = append(holds, g)
		}
		return true
	})
	if e := s.entryOf(name, turn); e != nil {
		w = e.waiter
	}
	return holds, w
}

// setGuarded replaces the guarded prefixes. Current holders of newly guarded names keep them,
// unguarded. Waits that must not include a guarded name end, and the rest continue.
//
// A waiting etcd client cannot be notified: it considers itself the holder once the keys ahead of
// its own are deleted. If there is one, the status is StatusBusy and nothing changes.
func (s *State) setGuarded(c *api.Command) api.Result {
	for i := range c.Specs {
		if s.etcdClientWaits(c.Specs[i].Name) {
			return api.Result{Status: api.StatusBusy}
		}
	}
	s.guarded = nil
	for i := range c.Specs {
		s.guarded = append(s.guarded, strings.Clone(c.Specs[i].Name))
	}
	s.steps += s.grants.Len() + s.parked.Len()
	var free []*grant
	for g := range s.grants.Ascend {
		if g.guard != nil && !s.guards(g.name) {
			free = append(free, g)
		}
	}
	for _, g := range free {
		s.moveEnd(g, g.guard.own, nil)
	}
	s.wakeWatched()
	var refused []*waiter
	for w := range s.parked.Ascend {
		for i := 0; s.isAbsent(w) && i < len(w.entries); i++ {
			s.updateLine(&w.entries[i])
		}
		if s.guardConflict(w.specs, w.mayHaveKey()) != api.NoSpec {
			refused = append(refused, w)
		} else {
			s.wakeQueues(w) // its name might no longer be guarded
		}
	}
	for _, w := range refused {
		s.refuseWaiter(w, api.StatusGuarded)
	}
	return api.Result{Status: api.StatusOK}
}

// etcdClientWaits reports whether an etcd client waits for a name with this prefix.
func (s *State) etcdClientWaits(prefix string) bool {
	return slices.ContainsFunc(s.waitersOf(api.ReservedSession), func(w *waiter) bool {
		return strings.HasPrefix(w.specs[0].Name, prefix)
	})
}
