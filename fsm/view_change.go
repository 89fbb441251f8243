package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// Watch turns the recording of changes on or off from the next entry. The setting is not
// replicated.
func (s *State) Watch(on bool) { s.watched = on }

// Changes returns the last entry's changes, in order. They are valid until the next Apply.
func (s *State) Changes() []api.Change { return s.changes }

// labelOf returns a session's label, even while the session is ending.
func (s *State) labelOf(id api.SessionID) string {
	if ss := s.session(id); ss != nil {
		return ss.label
	}
	return s.endedLabel(id)
}

// noteGrant records a change to one name of a grant.
func (s *State) noteGrant(kind api.ChangeKind, g *grant, why api.Status) {
	if s.watched {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: g.name, Session: g.session, Label: s.labelOf(g.session),
			Owner: g.holder().shown(), ByValue: g.kind == holderValue,
			Mode: g.mode, Permits: g.permits, Grant: g.id, Token: g.token, Until: g.until,
		})
		if g.session == api.ReservedSession {
			last := &s.changes[len(s.changes)-1]
			last.Identity, last.Alias = g.identity.Title(), s.aliasOf(g.holder())
		}
	}
}

// aliasOf returns api.Change.Alias. It takes no steps.
func (s *State) aliasOf(h holder) string {
	switch h.kind {
	case holderKey:
		return etcdLabel(s.space.LeaseOf(h.owner))
	case holderNobody:
		return codec.MinHoldLabel
	default:
		return ""
	}
}

// noteLine records that a waiter might have left or joined a lock's line.
func (s *State) noteLine(l *lock) {
	if s.watched && l.holds == 0 {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: api.ChangeLine, Name: l.name, Unheld: true,
		})
	}
}

// noteMessage records a message published on a channel.
func (s *State) noteMessage(w *api.Write) {
	if s.watched {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: api.ChangeMessage,
			Name: strings.Clone(w.Name), Message: strings.Clone(w.Value), // do not pin the entry
		})
	}
}

// noteStore records that a grant has stored or deleted its lock's value.
func (s *State) noteStore(g *grant) {
	if s.watched {
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: api.ChangeStored, Name: g.name, Token: g.token,
		})
	}
}

// noteWait records a change to a wait, once for each name.
func (s *State) noteWait(kind api.ChangeKind, w *waiter, why api.Status) {
	if !s.watched {
		return
	}
	label := s.labelOf(w.session)
	for i := range w.specs {
		spec := &w.specs[i]
		s.changes = append(s.changes, api.Change{
			Index: s.applied, At: s.now, Kind: kind, Reason: why, Name: spec.Name, Session: w.session, Label: label,
			Owner: w.shown(), Alias: s.aliasOf(w.holder),
			Mode: spec.Mode, Permits: spec.Permits, Turn: w.turn,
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

// noteRewritten completes the changes to a name's value hold that were recorded from a position on.
func (s *State) noteRewritten(from int, name string) {
	for i := from; i < len(s.changes); i++ {
		c := &s.changes[i]
		c.Rewritten = c.ByValue && c.Name == name
	}
}

// Timings describes the waits and holds that one entry has ended, in machine time. Like changes,
// they are not replicated and take no steps.
type Timings struct {
	// Granted counts the requests that were granted, with or without a wait.
	Granted int
	// Waits has the time in the queue for each of those that waited.
	Waits []api.Duration
	// Holds has one duration for each name that a holder no longer occupies. A hold includes its
	// re-entries, its conversions and its MinHold.
	Holds []api.Duration
}

// Timings returns the last entry's timings. They are valid until the next Apply.
func (s *State) Timings() Timings { return s.timings }

func (t *Timings) reset() { *t = Timings{Waits: t.Waits[:0], Holds: t.Holds[:0]} }
