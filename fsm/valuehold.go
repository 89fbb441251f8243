package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A value hold is an exclusive hold that has a value instead of a session and an owner. It lasts
// until it expires, or until a client that may write its name ends it. Values are opaque here.
// Manual holds are value holds (manual.go), and so are the keys of package transport/resp.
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

// A writtenValue is a name's state after a command's Writes so far.
type writtenValue struct {
	holds    int // 1 if it has a hold, otherwise 0
	identity string
	value    string
}

// addedValues is what a command's Writes have added to an identity's usage so far.
type addedValues struct{ holds, size int }

func (a addedValues) plus(k *writtenValue, times int) addedValues {
	return addedValues{a.holds + times*k.holds, a.size + times*len(k.value)}
}

// checkWriteQuotas returns a rejection if a Write, together with those before it, would exceed its
// client's quota.
//
// The client needs room for everything that it will own. If it needed room only for the difference,
// two clients that overwrite each other's values could exhaust the shared pool. But clients also
// renew and release a shared lock by rewriting its value, so a value no larger than the previous
// one is never rejected. If the writer has no room, the value stays charged to the previous
// identity. kept marks those Writes, and is nil if there are none.
func (s *State) checkWriteQuotas(c *api.Command) (kept []bool, refusal api.Result) {
	values, added := map[string]writtenValue(nil), map[string]addedValues(nil) // by name; by identity
	if len(c.Writes) > 1 {
		values, added = make(map[string]writtenValue, len(c.Writes)), make(map[string]addedValues)
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		if w.Kind != api.WritePut && w.Kind != api.WriteDelete {
			continue
		}
		before, written := values[w.Name]
		if !written {
			before = s.valueBefore(w)
		}
		after := writtenValue{}
		if w.Kind == api.WritePut {
			after = writtenValue{holds: 1, identity: cmp.Or(w.Identity, c.Identity), value: w.Value}
			if before.holds == 1 && before.value == after.value {
				continue // only its expiry changes
			}
			sum := added[after.identity].plus(&after, 1)
			if before.identity == after.identity {
				sum = sum.plus(&before, -1)
			}
			refusal := s.checkAddedValues(after.identity, sum)
			switch {
			case refusal.Status == 0:
			case before.holds == 0 || len(after.value) > len(before.value):
				refusal.Blame(i)
				return nil, refusal
			default:
				if kept == nil {
					kept = make([]bool, len(c.Writes))
				}
				kept[i], after.identity = true, before.identity
			}
		}
		if added != nil {
			added[before.identity] = added[before.identity].plus(&before, -1)
			added[after.identity] = added[after.identity].plus(&after, 1)
			values[w.Name] = after
		}
	}
	return kept, api.Result{}
}

// valueBefore returns a name's state before the command's first Write to it.
func (s *State) valueBefore(w *api.Write) writtenValue {
	if w.Token == 0 && !w.Chained {
		return writtenValue{}
	}
	g := s.valueHoldOf(w.Name)
	if g == nil {
		return writtenValue{}
	}
	return writtenValue{holds: 1, identity: g.identity.Title(), value: g.owner}
}

func (s *State) checkAddedValues(name string, added addedValues) (refusal api.Result) {
	by := s.quotas.Identify(name)
	if added.holds > 0 {
		refusal = s.checkQuota(by, quota.Grants, added.holds)
	}
	if added.size > 0 && refusal.Status == 0 {
		refusal = s.checkQuota(by, quota.KeyBytes, added.size)
	}
	return refusal
}

// Several nodes can keep writing the same name, each for its own clients. A write takes effect only
// if its hold is unchanged since the node read it, so the node closest to the leader would always
// win. A node that loses therefore asks for a reservation (Command.Reserve), which gives it the
// next write to the command's names. It covers them all, or a command with many names could lose on
// another one each time. The earliest reservation wins.
//
// A reservation blocks only new values, which could defeat its node again and again. It is not a
// hold, so it blocks no acquire, and no command that only renews or releases.

// ReservationTime is how long a node has to use its reservation. It needs a few milliseconds to
// reread the hold and write it.
const ReservationTime = 250 * api.Millisecond

// A reservation is a session's right to the next write of some names.
type reservation struct {
	session api.SessionID
	names   []string // sorted; never modified
	until   api.Instant
}

// covers reports whether a reservation is in force for a name that a Write has.
func (s *State) covers(r *reservation, w *api.Write) bool {
	if r.until <= s.now || !w.Kind.HasKey() {
		return false
	}
	_, found := slices.BinarySearch(r.names, w.Name)
	return found
}

// isOwn reports whether a reservation belongs to a command's session, and covers one of its names.
func (s *State) isOwn(r *reservation, c *api.Command) bool {
	return r.session == c.Session && slices.ContainsFunc(c.Writes, func(w api.Write) bool { return s.covers(r, &w) })
}

// isReservedForOther reports whether another session may write first where the command sets a new
// value. Only reservations before the command's own count, so two sessions that want the same two
// names cannot block each other.
func (s *State) isReservedForOther(c *api.Command) bool {
	for i := range s.reservations {
		r := &s.reservations[i]
		if s.isOwn(r, c) {
			break
		}
		if slices.ContainsFunc(c.Writes, func(w api.Write) bool { return s.covers(r, &w) && s.setsNewValue(&w) }) {
			return true
		}
	}
	return false
}

// setsNewValue reports whether a Write would issue a token for a name as it is now.
func (s *State) setsNewValue(w *api.Write) bool {
	//fault:reservation-blocks-renewal false
	if w.Kind != api.WritePut {
		return false
	}
	g := s.valueHoldOf(w.Name)
	return g == nil || g.owner != w.Value || w.Chained
}

// reserve reserves a command's names. If its session has a reservation for one of them, the new one
// takes that position. It gets more time only if the command waits for another session: one that
// keeps losing in its turn, as it does to expiries, would block the other nodes indefinitely.
func (s *State) reserve(c *api.Command, waits bool) {
	next := reservation{session: c.Session, until: s.now.Add(ReservationTime)}
	for i := range c.Writes {
		if w := &c.Writes[i]; w.Kind.HasKey() && !w.Chained {
			next.names = append(next.names, strings.Clone(w.Name)) // do not pin the entry
		}
	}
	slices.Sort(next.names)
	all := slices.DeleteFunc(slices.Clone(s.reservations), func(r reservation) bool { return r.until <= s.now })
	if i := slices.IndexFunc(all, func(r reservation) bool { return s.isOwn(&r, c) }); i >= 0 {
		//fault:loser-keeps-its-reservation false
		if !waits {
			next.until = all[i].until
		}
		all[i] = next
	} else if len(all) < ReservationsMax {
		all = append(all, next)
	}
	s.reservations = all
}

// endReservations removes the reservations that a command has used.
func (s *State) endReservations(c *api.Command) {
	if len(s.reservations) > 0 {
		s.reservations = slices.DeleteFunc(slices.Clone(s.reservations), func(r reservation) bool {
			return r.until <= s.now || s.isOwn(&r, c)
		})
	}
}

func codeReservations(x *codec.Coder[[]byte], all *[]reservation) {
	for i := range codec.Length(x, all, ReservationsMax) {
		r := &(*all)[i]
		codec.Number(x, &r.session)
		for k := range codec.Length(x, &r.names, api.WritesMax) {
			x.Text(&r.names[k], api.NameSizeMax)
		}
		x.Check(slices.IsSorted(r.names))
		codec.Number(x, &r.until)
	}
}

// A token and an expiry do not show a change that was undone. A reads that "mutex" is missing. B
// creates "mutex", writes "a", and deletes "mutex". A's write then finds "mutex" missing again. So
// a value hold leaves a trace when it ends or its expiry is set, for api.Write.Since.
//
// # Safety
//
// Invariant: a Write with Since fails if its name has had such a change in that entry or later.
//
// Assumptions:
//
//   - Every such change leaves a trace. Enforced by State.beforeGrantEnds and State.moveEnd.
//   - A dropped trace counts for every name. Enforced by State.lastTraces.

// traces are the latest changes of value holds.
type traces struct {
	recent  []trace   // oldest first; only appended to and cut at the front, so views share it
	dropped api.Index // of the newest trace that was dropped
	salt    uint64    // of the hashes, so that no client can choose a name that collides with another's
}

type trace struct {
	name  uint64 // a hash; a collision only makes a write fail
	index api.Index
	at    api.Instant
}

// leaveTrace records a change of a value hold.
func (s *State) leaveTrace(name string) {
	s.steps++
	t := &s.traces
	for len(t.recent) == tracesMax || len(t.recent) > 0 && s.now.Sub(t.recent[0].at) > traceTime {
		//fault:dropped-trace-is-forgotten skip
		t.dropped = t.recent[0].index
		t.recent = t.recent[1:]
	}
	if len(t.recent) == 0 {
		t.salt = s.chain
	}
	t.recent = append(t.recent, trace{codec.MixString(t.salt, name), s.applied, s.now})
}

// lastTraces returns the index of the last trace, by name hash, of the Writes that have Since. It
// reads the traces once, and only as far back as one of those asks.
func (s *State) lastTraces(writes []api.Write) (last map[uint64]api.Index) {
	t, oldest := &s.traces, s.applied+1
	for i := range writes {
		if w := &writes[i]; w.Since != 0 {
			if last == nil {
				last = make(map[uint64]api.Index)
			}
			last[codec.MixString(t.salt, w.Name)], oldest = t.dropped, min(oldest, w.Since)
		}
	}
	from := len(t.recent)
	for ; from > 0 && t.recent[from-1].index >= oldest; from-- {
		r := &t.recent[from-1]
		if index, wanted := last[r.name]; wanted {
			last[r.name] = max(index, r.index)
		}
	}
	s.steps += (len(t.recent) - from) / tracesPerStep
	return last
}

func codeTraces(x *codec.Coder[[]byte], t *traces) {
	codec.Number(x, &t.dropped)
	codec.Fixed(x, &t.salt)
	for i := range codec.Length(x, &t.recent, tracesMax) {
		codec.Fixed(x, &t.recent[i].name)
		codec.Number(x, &t.recent[i].index)
		codec.Number(x, &t.recent[i].at)
	}
}

// traces checks I15.
func (c *checker) traces() {
	before := trace{index: c.s.traces.dropped}
	for _, t := range c.s.traces.recent {
		if t.index < before.index || t.index > c.s.applied || t.at < before.at || t.at > c.s.now {
			c.broken("I15: a trace of entry %d is out of order", t.index)
		}
		before = t
	}
}
