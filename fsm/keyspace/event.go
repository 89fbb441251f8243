package keyspace

import (
	"errors"

	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// ErrCompacted means that the history no longer reaches the requested revision. Read the keyspace
// again, and watch from there.
var ErrCompacted = errors.New("keyspace: the requested revision has been compacted")

// An Event is a change to one key. It is immutable.
type Event struct {
	Revision Revision
	Order    int   // among the events of one revision, from 0
	Pair     *Pair // nil if the key was deleted
	Before   *Pair // nil if the key was created
}

// Key returns the key that changed.
func (e *Event) Key() string {
	if e.Pair != nil {
		return e.Pair.Key
	}
	return e.Before.Key
}

// eventSize is an event's size apart from its pair.
const eventSize = 64

func (e *Event) size() int {
	if e.Pair != nil {
		return eventSize + e.Pair.size()
	}
	return eventSize + e.Before.size()
}

// note adds an event to the history, and drops the oldest ones.
func (s *State) note(e *Event) {
	if last, any := s.events.Max(); any && last.Revision == e.Revision {
		e.Order = last.Order + 1
	}
	s.events.ReplaceOrInsert(e)
	s.eventBytes += e.size()
	s.changes = append(s.changes, e)
	for s.events.Len() > EventsMax || s.eventBytes > EventBytesMax {
		old, _ := s.events.DeleteMin()
		s.eventBytes -= old.size()
		s.Dropped = max(s.Dropped, old.Revision)
	}
}

// Forget marks the history up to a revision as unavailable.
func (s *State) Forget(until Revision) { s.Dropped = until }

// Changes returns the events since the last Reset, in order.
func (s *State) Changes() []*Event { return s.changes }

// Reset clears the changes, and the steps of local reads since the last request, which other nodes
// have not taken. It does not affect the state.
func (s *State) Reset() { s.changes, s.probes.steps = s.changes[:0], 0 }

// First returns the first revision from which the history is complete.
func (d *data) First() Revision { return d.Dropped + 1 }

// Events calls visit for each event at or after a revision, in order, until visit returns false.
func (d *data) Events(from Revision, visit func(*Event) bool) {
	ordered.AscendFrom(d.events, &Event{Revision: from}, func(e *Event) bool { return visit(e) })
}
