package fsm

import "strings"

// A ChangeKind tells what became of a name.
type ChangeKind uint8

const (
	_ ChangeKind = iota
	// ChangeGranted: somebody holds it, or entered once more.
	ChangeGranted
	// ChangeEnded: a grant of it is over; Why tells how.
	ChangeEnded
	// ChangeExtended: a grant's own deadline has moved; only a key's also to an earlier time.
	ChangeExtended
	// ChangeQueued: somebody waits for it.
	ChangeQueued
	// ChangeLeft: somebody waits no more; Why is StatusOK if it was granted.
	ChangeLeft
	// ChangeMessage is none: a client of Redis has published Owner on the channel Name.
	ChangeMessage
)

// String is the kind in a word.
func (k ChangeKind) String() string {
	words := [...]string{ChangeGranted: "granted", ChangeEnded: "ended", ChangeExtended: "extended", ChangeQueued: "queued", ChangeLeft: "left", ChangeMessage: "message"}
	if int(k) < len(words) {
		return words[k]
	}
	return ""
}

// A Change is what an entry did to one name: whoever applies all of them knows who holds
// what and who waits.
type Change struct {
	Index   Index // of the entry
	At      Instant
	Kind    ChangeKind
	Reason  Status // ChangeEnded, ChangeLeft
	Name    string
	Session SessionID // whose it is; ReservedSession is nobody's
	Label   string    // of the session
	Owner   string    // or value, in printable form, of which a long one is shortened; a message is complete
	ByValue bool      // it is a key of a client of Redis
	Mode    Mode
	Permits Permits

	Grant GrantID // of a grant
	Token Token
	Until Instant  // when MaxHold ends it; 0 is never
	Turn  WaiterID // of a wait: its place among all that wait; of a guarded grant that of its wait
	// Within, of a new grant or wait, is the grant within which it was asked for, the innermost
	// one; zero if the client has named none.
	Within GrantRef
}

// Watch has Apply note what it changes from the next entry on, or not any more. It is no
// part of the state.
func (s *State) Watch(on bool) { s.watched = on }

// Changes are those of the last entry, in order. They are valid until the next Apply.
func (s *State) Changes() []Change { return s.changes }

// labelOf is the label of a session, also while it ends.
func (s *State) labelOf(id SessionID) string {
	if ss := s.session(id); ss != nil {
		return ss.label
	}
	return s.endedLabel(id)
}

// noteGrant notes what became of one name of a grant.
func (s *State) noteGrant(kind ChangeKind, g *grant, why Status) {
	if s.watched {
		s.changes = append(s.changes, Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: g.name, Session: g.session, Label: s.labelOf(g.session), Owner: g.holder().shown(), ByValue: g.kind == holderValue,
			Mode: g.mode, Permits: g.permits, Grant: g.id, Token: g.token, Until: g.until,
			Turn: g.turn(),
		})
	}
}

// noteNew notes one name of the grant that a request has got.
func (s *State) noteNew(g *grant, r *request) {
	if s.noteGrant(ChangeGranted, g, StatusOK); s.watched {
		s.changes[len(s.changes)-1].Within = innermost(r.within)
	}
}

func innermost(within []GrantRef) GrantRef {
	if len(within) == 0 {
		return GrantRef{}
	}
	return within[len(within)-1]
}

// noteMessage notes what was said on a channel.
func (s *State) noteMessage(w *Write) {
	if s.watched {
		s.changes = append(s.changes, Change{
			Index: s.applied, At: s.now, Kind: ChangeMessage, Name: strings.Clone(w.Name), Owner: strings.Clone(w.Value), // who keeps them does not keep the whole entry
		})
	}
}

// noteWait notes what became of a wait, name by name.
func (s *State) noteWait(kind ChangeKind, w *waiter, why Status) {
	if !s.watched {
		return
	}
	label := s.labelOf(w.session)
	for i := range w.wants {
		want := &w.wants[i]
		s.changes = append(s.changes, Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: want.Name, Session: w.session, Label: label, Owner: w.shown(),
			Mode: want.Mode, Permits: want.Permits, Turn: w.turn, Within: innermost(w.within),
		})
	}
}
