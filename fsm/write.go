package fsm

import "cmp"

// Clients of a Redis server have no session, and see a name as a key with a value. As long as there
// is a key, its name is held exclusively, and any client that may write the key may end that. What a value
// means is not known here. A node reads the keys that a client's command is about, works out what
// the command makes of them, and sends that as an OpWrite. It has effect only if the keys are still
// as they were; else the node begins anew.

// A Write is what an OpWrite does with one key.
type Write struct {
	Name string
	// Token is the key's, which is new with each value, and must still be this. A WritePut can also
	// take the place of a lock that was acquired for nobody's session (see holdBefore), and has its
	// token. 0: there must be no key, and nobody may hold the name or wait for it.
	Token Token
	// Until must still be the end of the key, if Timed.
	Until Instant
	Timed bool
	Kind  WriteKind
	Value string // WritePut: any bytes; WriteMessage: what is said
	// TTL is for how long the key lives from now on, for WritePut and WriteEnd: 0 is forever, and
	// KeepTTL leaves its end.
	TTL Duration
	// Chained: an earlier Write of the same command has changed the key, and this one changes the
	// result. It has no condition of its own (no Token, not Timed), because nothing can happen in
	// between. So a node can commit several clients' scripts in one command.
	Chained bool
	// Identity is whose key a WritePut makes, if it is not Command.Identity: a node can commit the
	// writes of several clients together.
	Identity string
}

// WriteKind says what a Write does.
type WriteKind uint8

const (
	WriteNothing WriteKind = iota // the key must only be as it was; Token can also be that of the first hold of another client
	WritePut                      // it has Value
	WriteDelete
	WriteEnd     // it has another end
	WriteMessage // Name is no key, but a channel, on which Value is said: see ChangeMessage
	writeEnd
)

// KeepTTL leaves the end of a key as it is.
const KeepTTL Duration = -1

// writeOverhead is the size of what a Write has beside its texts, at most.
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
	number(x, &w.Kind)
	x.check(w.Kind < writeEnd)
	if w.Kind != WriteMessage {
		x.flag(&w.Chained)
	}
	if w.Kind != WriteMessage && !w.Chained {
		number(x, &w.Token)
		if x.flag(&w.Timed); w.Timed {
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
	if len(c.Writes) == 0 || len(c.Writes) > WritesMax || size > KeyspaceSizeMax { // a larger one would find no entry, and all commands wait behind it
		return invalid(LimitKeyspace)
	}
	names := map[string]WriteKind(nil) // what the last Write of each does
	if len(c.Writes) > 1 {
		names = make(map[string]WriteKind, len(c.Writes))
	}
	for i := range c.Writes {
		w, at := &c.Writes[i], uint32(i+1)
		before, repeated := names[w.Name]
		switch {
		case w.Kind >= writeEnd, w.Until < 0, w.Chained && !w.follows(before), !w.Chained && w.needsKey() && w.Token == 0:
			return Result{Status: StatusInvalid, Position: at}
		case len(w.Identity) > IdentitySizeMax:
			return Result{Status: StatusInvalid, Position: at}
		case len(w.Value) > ValueSizeMax:
			return Result{Status: StatusInvalid, Limit: LimitValue, Position: at}
		case w.TTL < KeepTTL || w.TTL > KeyTTLMax:
			return Result{Status: StatusInvalid, Limit: LimitMaxHold, Position: at}
		case w.Kind == WriteMessage && len(w.Name) > ChannelSizeMax: // nobody could read it in the log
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

// follows reports whether a chained Write can follow one of this kind for the same key.
// WriteNothing is none that it can follow: that does not say whose the key is.
func (w *Write) follows(before WriteKind) bool {
	switch {
	case w.Kind == WriteNothing, w.Kind == WriteMessage, w.Token != 0, w.Timed:
		return false
	case before == WriteDelete:
		return !w.needsKey()
	}
	return before == WritePut || before == WriteEnd
}

// write is OpWrite. If a key is not as it was, the status is StatusBusy, and nothing was done.
// Token and Rest of the result are those of the keys that have a new value.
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
		s.asking = s.quotas.Identify(cmp.Or(c.Writes[i].Identity, c.Identity))
		if kept != nil && kept[i] {
			s.asking = s.holdBefore(&c.Writes[i]).identity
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

// valued is the size of the value of a key.
func (g *grant) valued() int {
	if g.kind != holderValue {
		return 0
	}
	return len(g.owner)
}

// keyHold is the hold of a key; nil if there is none.
func (s *State) keyHold(name string) *grant {
	if l := s.lock(name); l != nil && l.holders.one != nil && l.holders.one.kind == holderValue {
		return l.holders.one
	}
	return nil
}

// holdBefore is the hold that a Write changes; nil if there is none. A key can also take the place
// of an exclusive lock that a node has acquired for somebody without a session: nobody else can
// have the name between the two, however many wait. So a key can wait in the queue, too.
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
	plain := g.kind == holderClient && g.session == ReservedSession && g.mode == Exclusive && g.keptUntil(StatusOK) <= s.now && !s.guards(w.Name)
	if !plain || len(s.namesOf(g.session, g.id)) > 1 {
		return nil
	}
	return g
}

// firstHold is the first of a name, as a View lists them, whoever has it; nil if there is none.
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
		return Result{}
	}
	switch l := s.lock(w.Name); {
	//fault:set-nx-steals false
	case l != nil && (l.holds > 0 || s.overtakes(l, &request{turn: turnLast})):
		return Result{Status: StatusBusy}
	case w.Kind == WriteNothing:
		return Result{}
	case s.guards(w.Name):
		return Result{Status: StatusGuarded}
	}
	return Result{}
}

// checkChained checks a Write of a key that the command has changed before. If that has deleted the
// key, the next waiter gets the lock, but only after the whole command: so nobody must wait when
// the key gets a new value.
func (s *State) checkChained(w *Write) Result {
	if w.Kind != WritePut {
		return Result{}
	}
	if l := s.lock(w.Name); l != nil && l.waiting > 0 {
		return Result{Status: StatusBusy}
	}
	if s.guards(w.Name) {
		return Result{Status: StatusGuarded}
	}
	return Result{}
}

// writeKey does what a Write says, which checkWrite has admitted. The token is that of a new value, else 0.
func (s *State) writeKey(w *Write) Token {
	if w.Kind == WriteMessage {
		s.noteMessage(w)
		return 0
	}
	g := s.holdBefore(w)
	life := w.TTL
	if g != nil && life == KeepTTL {
		if life = 0; g.until != 0 {
			life = max(g.until.Sub(s.now), 1) // it may be overdue: an entry ends only so many
		}
	}
	switch {
	case w.Kind == WriteDelete:
		s.endGrant(g, StatusOK)
	case w.Kind == WriteEnd, w.Kind == WritePut && g != nil && g.kind == holderValue && g.owner == w.Value:
		s.moveEnd(g, s.endAfter(life), nil)
	case w.Kind == WritePut:
		next := holder{ReservedSession, holderValue, w.Value}
		if g != nil {
			s.endValue(g, next)
		}
		return s.grantAll([]LockSpec{{Name: w.Name, Kind: KindLock, Mode: Exclusive}}, &request{holder: next, identity: s.asking, maxHold: life}, nil, 0).Token
	}
	return 0
}

// endAfter is the deadline of a grant that is held for d from now; 0, which is never, if d is 0.
func (s *State) endAfter(d Duration) Instant {
	if d == 0 {
		return 0
	}
	return s.now.Add(d)
}
