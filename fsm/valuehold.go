package fsm

import (
	"cmp"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A value hold is an exclusive hold that has a value instead of a session and an owner. It lasts
// until it expires, or until a client that may write its name ends it. Values are opaque here.
// Manual holds are value holds (manual_hold.go), and so are the keys of package transport/resp.
//
// They change by compare-and-set. A node reads the holds that a request touches, computes the
// result, and sends it as an OpWrite. That takes effect only if the holds are unchanged; otherwise
// the node starts over.

// write executes OpWrite. If a hold has changed, the status is StatusBusy and nothing is written.
// The result's Token and Rest belong to the names that got a new value.
func (s *State) write(c *api.Command) api.Result {
	s.steps += 2 * len(c.Writes)
	if s.isReservedForOther(c) {
		if c.Reserve {
			s.reserve(c, true)
		}
		return api.Result{Status: api.StatusBusy}
	}
	traced := s.lastTraces(c.Writes)
	for i := range c.Writes {
		if refusal := s.checkWrite(&c.Writes[i], traced); refusal.Status != 0 {
			if c.Reserve && refusal.Status == api.StatusBusy && c.Writes[i].Kind.HasKey() {
				s.reserve(c, false)
			}
			refusal.Blame(i)
			return refusal
		}
	}
	kept, refusal := s.checkWriteQuotas(c)
	if refusal.Status != 0 {
		return refusal
	}
	s.endReservations(c)
	result := api.Result{Status: api.StatusOK}
	var rest []byte
	for i := range c.Writes {
		s.chargedTo = s.quotas.Identify(cmp.Or(c.Writes[i].Identity, c.Identity))
		if kept != nil && kept[i] {
			s.chargedTo = s.valueHoldOf(c.Writes[i].Name).identity
		}
		switch token := s.applyWrite(&c.Writes[i]); {
		case token == 0:
		case result.Token == 0:
			result.Token = token
		default:
			rest = token.AppendTo(rest)
		}
	}
	result.Rest = api.Tokens(rest)
	return result
}

// valueSize returns the size of a value hold's value, or 0 for other grants.
func (g *grant) valueSize() int {
	if g.kind != holderValue {
		return 0
	}
	return len(g.owner)
}

// valueHold returns the lock's value hold, or nil. It sorts before its guest.
func (l *lock) valueHold() *grant {
	g := l.holders.one
	if l.holders.many != nil {
		g, _ = l.holders.many.Min()
	}
	if g == nil || g.kind != holderValue {
		return nil
	}
	return g
}

// valueHoldOf returns a name's value hold, or nil.
func (s *State) valueHoldOf(name string) *grant {
	if l := s.lock(name); l != nil {
		return l.valueHold()
	}
	return nil
}

// firstHold returns a name's first hold of any kind, in View order, or nil.
func (s *State) firstHold(name string) *grant {
	if l := s.lock(name); l != nil {
		return l.holders.first(nil)
	}
	return nil
}

func (s *State) checkWrite(w *api.Write, traced map[uint64]api.Index) api.Result {
	//fault:listing-is-not-checked false
	if w.Kind == api.WriteListing && !s.isAsListed(w) {
		return api.Result{Status: api.StatusBusy}
	}
	if !w.Kind.HasKey() {
		return api.Result{}
	}
	if w.Chained {
		return s.checkChained(w)
	}
	//fault:undone-change-passes false
	if w.Since != 0 && traced[codec.MixString(s.traces.salt, w.Name)] >= w.Since {
		return api.Result{Status: api.StatusBusy}
	}
	if w.Token != 0 {
		g := s.valueHoldOf(w.Name)
		if w.Kind == api.WriteNothing {
			g = s.firstHold(w.Name)
		}
		//fault:any-value-releases false
		if g == nil || g.token != w.Token || w.Timed && g.until != w.Until {
			return api.Result{Status: api.StatusBusy}
		}
		if w.Kind == api.WritePut && s.hasGuest(w.Name) && (keyHashOf(w.Value) != g.keyHash() || g.isDetached()) {
			return api.Result{Status: api.StatusBusy} // another holder would share the lock with the guest
		}
		return api.Result{}
	}
	l := s.lock(w.Name)
	//fault:set-nx-steals false
	if l != nil && (l.holds > 0 || s.overtakes(l, &request{turn: turnLast})) {
		return api.Result{Status: api.StatusBusy}
	}
	return api.Result{}
}

// isAsListed reports whether the held names with a prefix are still those that a script has listed.
// Conditions on single names would miss one that has been created since.
func (s *State) isAsListed(w *api.Write) bool {
	var held []string
	for l := range from(s.locks, &lock{name: w.Name}) {
		if !strings.HasPrefix(l.name, w.Name) || len(held) > api.WritesMax {
			break
		}
		s.steps++
		if l.holds > 0 {
			held = append(held, l.name)
		}
	}
	return api.ListingOf(w.Name, held).Value == w.Value
}

// checkChained checks a Write to a name that the command has already changed. If that change ended
// the hold, the next waiter is due to get the lock after the command, so a value can be set again
// only if there are no waiters, and no guest that would still hold the lock.
func (s *State) checkChained(w *api.Write) api.Result {
	if w.Kind != api.WritePut {
		return api.Result{}
	}
	if l := s.lock(w.Name); l != nil && (l.waiting > 0 || s.hasGuest(w.Name)) {
		return api.Result{Status: api.StatusBusy}
	}
	return api.Result{}
}

// applyWrite performs a Write that checkWrite has accepted. It returns the new value's token, or 0.
func (s *State) applyWrite(w *api.Write) api.Token {
	if w.Kind == api.WriteMessage {
		s.noteMessage(w)
		return 0
	}
	g := s.valueHoldOf(w.Name)
	ttl := w.TTL
	if g != nil && ttl == api.KeepTTL {
		ttl = 0
		if g.until != 0 {
			ttl = max(g.until.Sub(s.now), 1) // it can be overdue: see SweepMax
		}
	}
	switch {
	case w.Kind == api.WriteDelete:
		s.endGrant(g, api.StatusOK)
	case w.Kind == api.WriteEnd:
		s.moveEnd(g, s.endAfter(ttl))
	case w.Kind == api.WritePut && g != nil && g.owner == w.Value:
		from := len(s.changes)
		s.moveEnd(g, s.endAfter(ttl))
		s.noteRewritten(from, w.Name)
	case w.Kind == api.WritePut:
		next := holder{api.ReservedSession, holderValue, w.Value}
		if g != nil {
			from := len(s.changes)
			s.endValue(g, next)
			s.noteRewritten(from, w.Name)
		}
		return s.grantAll([]api.LockSpec{{Name: w.Name, Kind: api.KindLock, Mode: api.Exclusive}},
			&request{holder: next, identity: s.chargedTo, maxHold: ttl}, 0).Token
	}
	return 0
}

// endValue ends a hold whose name is getting a new value. The next hold inherits the
// placeholder, since a new one would sort behind the waiters.
func (s *State) endValue(g *grant, next holder) {
	s.movePlaceholder(g.name, g.holder(), 0, holder{next.session, next.kind, next.keptOwner()})
	s.endGrant(g, api.StatusOK)
}

// endAfter returns the deadline d from now, or 0 (never) if d is 0.
func (s *State) endAfter(d api.Duration) api.Instant {
	if d == 0 {
		return 0
	}
	return s.now.Add(d)
}
