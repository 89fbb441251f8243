package fsm

import "strings"

// A ChangeKind says what happened to a name.
type ChangeKind uint8

const (
	_ ChangeKind = iota
	// ChangeGranted: the name was acquired or re-entered.
	ChangeGranted
	// ChangeEnded: a grant has ended; Reason says why.
	ChangeEnded
	// ChangeExtended: a grant's deadline has moved. Only a Redis key's can move earlier.
	ChangeExtended
	// ChangeQueued: a waiter has joined the queue.
	ChangeQueued
	// ChangeLeft: a waiter has left the queue; Reason is StatusOK if it was granted, and
	// StatusQueued if it rejoins with a new turn (see State.renumber).
	ChangeLeft
	// ChangeMessage: a Redis client has published Owner on the channel Name. No lock has changed.
	ChangeMessage
	// ChangeLine: a waiter might have begun or ceased to block later requests for the name,
	// because it is absent, has returned or has passed a gate.
	ChangeLine
)

// HasParty reports whether changes of this kind describe a grant or a wait.
func (k ChangeKind) HasParty() bool { return k < ChangeMessage }

// String returns the kind as one word.
func (k ChangeKind) String() string {
	words := [...]string{
		ChangeGranted: "granted", ChangeEnded: "ended", ChangeExtended: "extended", ChangeQueued: "queued",
		ChangeLeft: "left", ChangeMessage: "message", ChangeLine: "line",
	}
	if int(k) < len(words) {
		return words[k]
	}
	return ""
}

// A Change is what an entry did to one name. Replaying all changes yields every holder and waiter.
type Change struct {
	Index   Index // of the entry
	At      Instant
	Kind    ChangeKind
	Reason  Status // ChangeEnded, ChangeLeft
	Name    string
	Session SessionID // of the holder or waiter; ReservedSession if sessionless
	Label   string    // of the session
	Owner   string    // printable; a long Redis value is truncated, a message is not
	ByValue bool      // the name is a Redis client's key
	Mode    Mode
	Permits Permits
	// Optional marks a new grant or wait whose request could do without this name: it does not
	// wait, or needs only some of its names. Remote clients do not receive this field.
	Optional bool
	// Prefix marks a change to a prefix lock, which can flip the Availability of every name below
	// it. Unheld marks a change to the queue of a name that has no holder, other than a plain
	// handoff, which can flip that name's. Remote clients do not receive these fields.
	Prefix, Unheld bool

	Grant GrantID  // of a grant
	Token Token    // of a cached grant: the first of its block, until OpKeep replaces it
	Until Instant  // when MaxHold ends it; 0 means never
	Turn  WaiterID // of a wait: its arrival order; of a guarded grant: its former wait's
	// Within is the innermost enclosing grant of a new grant or wait, or zero if the client named
	// none.
	Within GrantRef
}

// Watch turns the recording of changes on or off from the next entry. The setting is not
// replicated.
func (s *State) Watch(on bool) { s.watched = on }

// Changes returns the last entry's changes, in order. They are valid until the next Apply.
func (s *State) Changes() []Change { return s.changes }

// labelOf returns a session's label, even while the session is ending.
func (s *State) labelOf(id SessionID) string {
	if ss := s.session(id); ss != nil {
		return ss.label
	}
	return s.endedLabel(id)
}

// noteGrant records a change to one name of a grant.
func (s *State) noteGrant(kind ChangeKind, g *grant, why Status) {
	if s.watched {
		s.changes = append(s.changes, Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: g.name, Session: g.session, Label: s.labelOf(g.session),
			Owner: g.holder().shown(), ByValue: g.kind == holderValue,
			Mode: g.mode, Permits: g.permits, Grant: g.id, Token: g.token, Until: g.until,
			Turn: g.turn(), Prefix: s.prefixes > 0 && s.holdsPrefix(g),
		})
	}
}

// holdsPrefix reports whether a grant is of a prefix lock. Like all that only watchers need, it
// takes no steps.
func (s *State) holdsPrefix(g *grant) bool {
	return strings.IndexByte(prefixSeparators, g.name[len(g.name)-1]) >= 0 && s.lock(g.name).kind == KindPrefix
}

// noteLine records that a waiter might have left or joined a lock's line.
func (s *State) noteLine(l *lock) {
	if s.watched && l.holds == 0 {
		s.changes = append(s.changes, Change{
			Index: s.applied, At: s.now, Kind: ChangeLine, Name: l.name, Prefix: l.kind == KindPrefix, Unheld: true,
		})
	}
}

// noteNew records one name of a request's new grant.
func (s *State) noteNew(g *grant, r *request) {
	s.noteGrant(ChangeGranted, g, StatusOK)
	if s.watched {
		last := &s.changes[len(s.changes)-1]
		last.Within, last.Optional = innermost(r.within), r.awaitsRecall
	}
}

// noteAcquire runs an acquire, and sets Optional in the changes that it records.
func (s *State) noteAcquire(ss *session, c *Command, hash uint64) Result {
	from := len(s.changes)
	result := s.acquire(ss, c, hash)
	// A conversion can also grant the lock to other requests.
	if optional := c.Wait == 0 || c.Need > 0 && int(c.Need) < len(c.Specs); optional && c.Converts == 0 {
		for i := from; i < len(s.changes); i++ {
			s.changes[i].Optional = true
		}
	}
	return result
}

func innermost(within []GrantRef) GrantRef {
	if len(within) == 0 {
		return GrantRef{}
	}
	return within[len(within)-1]
}

// noteMessage records a message published on a channel.
func (s *State) noteMessage(w *Write) {
	if s.watched {
		s.changes = append(s.changes, Change{
			// do not pin the entry
			Index: s.applied, At: s.now, Kind: ChangeMessage, Name: strings.Clone(w.Name), Owner: strings.Clone(w.Value),
		})
	}
}

// noteWait records a change to a wait, once for each name.
func (s *State) noteWait(kind ChangeKind, w *waiter, why Status) {
	if !s.watched {
		return
	}
	label := s.labelOf(w.session)
	for i := range w.specs {
		spec := &w.specs[i]
		s.changes = append(s.changes, Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: spec.Name, Session: w.session, Label: label,
			Owner: w.shown(),
			Mode:  spec.Mode, Permits: spec.Permits, Turn: w.turn, Within: innermost(w.within),
			Prefix: spec.Kind == KindPrefix,
		})
	}
}

// noteUnheld completes the changes that noteWait has just recorded.
func (s *State) noteUnheld(w *waiter) {
	for i := 0; s.watched && i < len(w.specs); i++ {
		c := &s.changes[len(s.changes)-1-i]
		c.Unheld = s.lock(c.Name).holds == 0
	}
}
