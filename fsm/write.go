package fsm

import "cmp"

// Redis clients have no session, and see a name as a key with a value. The name is held exclusively
// while the key exists, and any client that may write the key can end that hold. Values are opaque
// here. A node reads the keys that a Redis command touches, computes the result, and sends it as an
// OpWrite. The write takes effect only if the keys are unchanged; otherwise the node starts over.

// A Write is what an OpWrite does to one key.
type Write struct {
	Name string
	// Token is the token that the key must still have; each new value gets a new one. A WritePut
	// can also replace a sessionless lock (see holdBefore), and then names that lock's token. 0
	// requires that the key does not exist and the name has no holders or waiters.
	Token Token
	// Until is the expiry that the key must still have, if Timed is set.
	Until Instant
	Timed bool
	Kind  WriteKind
	Pass  Pass   // of a WritePut that creates the key
	Value string // WritePut: any bytes; WriteMessage: the message
	// TTL is the key's TTL from now, for WritePut and WriteEnd. 0 means no expiry, and KeepTTL
	// keeps the current one.
	TTL Duration
	// Chained means that this Write modifies the result of an earlier one in the same command. It
	// has no condition (no Token, not Timed), because nothing can intervene. This lets a node
	// commit several clients' scripts in one command.
	Chained bool
	// Identity, if set, overrides Command.Identity for a WritePut, since a node can batch several
	// clients' writes.
	Identity string
}

// WriteKind says what a Write does.
type WriteKind uint8

const (
	WriteNothing WriteKind = iota // only checks the condition; Token can also be that of any first hold
	WritePut                      // sets Value
	WriteDelete
	WriteEnd     // sets the expiry
	WriteMessage // publishes Value on the channel Name: see ChangeMessage
	writeEnd
)

// KeepTTL keeps a key's current expiry.
const KeepTTL Duration = -1

// writeOverhead bounds a Write's encoded size apart from its strings.
const writeOverhead = 40

func (c *Command) codeWrites(x *coder[string]) {
	for i := range length(x, &c.Writes, WritesMax) {
		codeWrite(x, &c.Writes[i])
	}
	number(x, &c.Expires)
	x.flag(&c.Reserve)
}

func codeWrite(x *coder[string], w *Write) {
	x.text(&w.Name, ChannelSizeMax)
	w.codeKind(x)
	if w.Kind != WriteMessage {
		x.flag(&w.Chained)
	}
	if w.Kind != WriteMessage && !w.Chained {
		number(x, &w.Token)
		x.flag(&w.Timed)
		if w.Timed {
			number(x, &w.Until)
		}
	}
	if w.Kind == WritePut || w.Kind == WriteMessage {
		x.text(&w.Value, ValueSizeMax)
	}
	if w.Kind == WritePut || w.Kind == WriteEnd {
		signed(x, &w.TTL)
	}
	if w.Kind == WritePut {
		x.text(&w.Identity, IdentitySizeMax)
	}
}

func (c *Command) validateWrites() Result {
	size := 0
	for i := range c.Writes {
		size += len(c.Writes[i].Name) + len(c.Writes[i].Value) + len(c.Writes[i].Identity) + writeOverhead
	}
	// an oversized command would block the log
	if len(c.Writes) == 0 || len(c.Writes) > WritesMax || size > KeyspaceSizeMax {
		return invalid(LimitKeyspace)
	}
	names := map[string]WriteKind(nil) // the last Write to each name
	if len(c.Writes) > 1 {             //mutant:equivalent >= only a shortcut
		names = make(map[string]WriteKind, len(c.Writes))
	}
	for i := range c.Writes {
		w, at := &c.Writes[i], uint32(i+1)
		before, repeated := names[w.Name]
		switch {
		case w.Kind >= writeEnd, w.Until < 0, w.Chained && !w.follows(before), !w.Chained && w.needsKey() && w.Token == 0:
			return Result{Status: StatusInvalid, Position: at}
		case len(w.Identity) > IdentitySizeMax, w.Pass >= passEnd:
			return Result{Status: StatusInvalid, Position: at}
		case len(w.Value) > ValueSizeMax:
			return Result{Status: StatusInvalid, Limit: LimitValue, Position: at}
		case w.TTL < KeepTTL || w.TTL > KeyTTLMax:
			return Result{Status: StatusInvalid, Limit: LimitMaxHold, Position: at}
		case w.Kind == WriteMessage && len(w.Name) > ChannelSizeMax: // it could not be decoded from the log
			return Result{Status: StatusInvalid, Limit: LimitName, Position: at}
		case w.Kind == WriteMessage:
			continue
		case !ValidName(w.Name):
			return Result{Status: StatusInvalid, Limit: LimitName, Position: at}
		case repeated && !w.Chained:
			return Result{Status: StatusInvalid, Limit: LimitSpecs, Position: at}
		}
		if names != nil {
			names[w.Name] = w.Kind
		}
	}
	return Result{}
}

// needsKey reports whether the Write changes a key that must exist.
func (w *Write) needsKey() bool {
	return w.Kind == WriteDelete || w.Kind == WriteEnd || w.TTL == KeepTTL
}

// follows reports whether a chained Write can follow one of this kind for the same key. It cannot
// follow WriteNothing, which does not establish who owns the key.
func (w *Write) follows(before WriteKind) bool {
	switch {
	case w.Kind == WriteNothing, w.Kind == WriteMessage, w.Token != 0, w.Timed:
		return false
	case before == WriteDelete:
		return !w.needsKey()
	}
	return before == WritePut || before == WriteEnd
}

// write executes OpWrite. If a key has changed, the status is StatusBusy and nothing is written.
// The result's Token and Rest belong to the keys that got a new value.
func (s *State) write(c *Command) Result {
	s.steps += 2 * len(c.Writes)
	if name := s.reservedForOther(c); name != "" {
		if c.Reserve {
			s.reserve(c.Session, name)
		}
		return Result{Status: StatusBusy}
	}
	for i := range c.Writes {
		if refusal := s.checkWrite(&c.Writes[i]); refusal.Status != 0 {
			if c.Reserve && refusal.Status == StatusBusy {
				s.reserve(c.Session, c.Writes[i].Name)
			}
			refusal.Position = uint32(i + 1)
			return refusal
		}
	}
	kept, refusal := s.checkWriteQuotas(c)
	if refusal.Status != 0 {
		return refusal
	}
	s.endReservations(c)
	result := Result{Status: StatusOK}
	var rest []byte
	for i := range c.Writes {
		s.chargedTo = s.quotas.Identify(cmp.Or(c.Writes[i].Identity, c.Identity))
		if kept != nil && kept[i] {
			s.chargedTo = s.holdBefore(&c.Writes[i]).identity
		}
		switch token := s.writeKey(&c.Writes[i]); {
		case token == 0:
		case result.Token == 0:
			result.Token = token
		default:
			rest = token.append(rest)
		}
	}
	result.Rest = Tokens(rest)
	return result
}

// valueSize returns the size of a Redis key's value, or 0 for other grants.
func (g *grant) valueSize() int {
	if g.kind != holderValue {
		return 0
	}
	return len(g.owner)
}

// keyHold returns a Redis key's hold, or nil.
func (s *State) keyHold(name string) *grant {
	if l := s.lock(name); l != nil {
		return l.value()
	}
	return nil
}

// holdBefore returns the hold that a Write changes, or nil. A key can also atomically replace an
// exclusive lock that a node acquired for a sessionless client, however many others are waiting.
// That is how a Redis client waits in the queue.
func (s *State) holdBefore(w *Write) *grant {
	g := s.keyHold(w.Name)
	if g != nil || w.Kind != WritePut {
		return g
	}
	l := s.lock(w.Name)
	if l == nil || l.holders.one == nil {
		return nil
	}
	g = l.holders.one
	plain := g.kind == holderClient && g.session == ReservedSession && g.mode == Exclusive &&
		g.keptUntil(StatusOK) <= s.now && (l.kind == KindPrefix || !s.guards(w.Name))
	if !plain || len(s.namesOf(g.session, g.id)) > 1 {
		return nil
	}
	return g
}

// firstHold returns a name's first hold of any kind, in View order, or nil.
func (s *State) firstHold(name string) (first *grant) {
	if l := s.lock(name); l != nil {
		l.holders.each(nil, func(g *grant) bool { first = g; return false })
	}
	return first
}

func (s *State) checkWrite(w *Write) Result {
	if w.Kind == WriteMessage {
		return Result{}
	}
	if w.Chained {
		return s.checkChained(w)
	}
	if w.Token != 0 {
		g := s.holdBefore(w)
		if w.Kind == WriteNothing {
			g = s.firstHold(w.Name)
		}
		//fault:any-value-releases false
		if g == nil || g.token != w.Token || w.Timed && g.until != w.Until {
			return Result{Status: StatusBusy}
		}
		if w.Kind == WritePut && s.hasGuest(w.Name) && keyHashOf(w.Value) != g.keyHash() {
			return Result{Status: StatusBusy} // another holder would share the lock with the guest
		}
		return Result{}
	}
	switch l := s.lock(w.Name); {
	//fault:set-nx-steals false
	case l != nil && (l.holds > 0 || s.overtakes(l, &request{turn: turnLast})):
		return Result{Status: StatusBusy}
	case w.Kind == WriteNothing:
		return Result{}
	case l != nil && l.waiting > 0 && l.kind != KindLock: // skipped waiters still determine the kind
		return Result{Status: StatusBusy}
	case s.isGated(w.Name) && !s.passesGates(w, l):
		return Result{Status: StatusBusy}
	case s.guards(w.Name):
		return Result{Status: StatusGuarded}
	}
	return Result{}
}

// checkChained checks a Write to a key that the command has already changed. If that change deleted
// the key, the next waiter is due to get the lock after the command, so the key can be set again
// only if there are no waiters, no guest that would still hold the lock, and no closed gate.
func (s *State) checkChained(w *Write) Result {
	if w.Kind != WritePut {
		return Result{}
	}
	if l := s.lock(w.Name); l != nil && (l.waiting > 0 || s.hasGuest(w.Name)) || s.isGated(w.Name) {
		return Result{Status: StatusBusy}
	}
	if s.guards(w.Name) {
		return Result{Status: StatusGuarded}
	}
	return Result{}
}

// writeKey performs a Write that checkWrite has accepted. It returns the new value's token, or 0.
func (s *State) writeKey(w *Write) Token {
	if w.Kind == WriteMessage {
		s.noteMessage(w)
		return 0
	}
	g := s.holdBefore(w)
	ttl := w.TTL
	if g != nil && ttl == KeepTTL {
		ttl = 0
		if g.until != 0 {
			ttl = max(g.until.Sub(s.now), 1) // it can be overdue: see SweepMax
		}
	}
	switch {
	case w.Kind == WriteDelete:
		s.endGrant(g, StatusOK)
	case w.Kind == WriteEnd, w.Kind == WritePut && g != nil && g.kind == holderValue && g.owner == w.Value:
		s.moveEnd(g, s.endAfter(ttl), nil)
	case w.Kind == WritePut:
		next, kind := holder{ReservedSession, holderValue, w.Value}, KindLock
		if g != nil {
			kind = s.lock(w.Name).kind // a key that replaces a prefix lock is one too
			s.endValue(g, next)
		}
		return s.grantAll([]LockSpec{{Name: w.Name, Kind: kind, Mode: Exclusive}},
			&request{holder: next, identity: s.chargedTo, maxHold: ttl}, nil, 0).Token
	}
	return 0
}

// endAfter returns the deadline d from now, or 0 (never) if d is 0.
func (s *State) endAfter(d Duration) Instant {
	if d == 0 {
		return 0
	}
	return s.now.Add(d)
}
