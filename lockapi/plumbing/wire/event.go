package wire

import (
	"iter"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// EventsMessages converts events to messages. All but the last have More set.
func EventsMessages(events backend.Events) iter.Seq[*lockdv1.Events] {
	return func(yield func(*lockdv1.Events) bool) {
		for rest := events.All; ; {
			part := rest[:min(len(rest), eventsPerMessage)]
			rest = rest[len(part):]
			m := &lockdv1.Events{
				Index: uint64(events.Index), More: len(rest) > 0, Events: make([]*lockdv1.Event, 0, len(part)),
			}
			for i := range part {
				m.Events = append(m.Events, eventMessage(&part[i]))
			}
			if !yield(m) || !m.GetMore() {
				return
			}
		}
	}
}

func eventMessage(e *api.Change) *lockdv1.Event {
	return &lockdv1.Event{
		Index: uint64(e.Index), AtNanos: int64(e.At), Kind: lockdv1.EventKind(e.Kind), Why: lockdv1.Status(e.Reason),
		Name:    e.Name,
		Session: uint64(e.Session), Label: e.Label, Owner: e.Owner, Mode: lockdv1.Mode(e.Mode), Permits: uint32(e.Permits),
		Grant: uint64(e.Grant), Token: uint64(e.Token), UntilNanos: int64(e.Until), Turn: uint64(e.Turn), ByValue: e.ByValue,
	}
}

// AppendEvents appends a message's events to events. The batch is complete unless the message has
// More set.
func AppendEvents(events []api.Change, m *lockdv1.Events) []api.Change {
	events = slices.Grow(events, len(m.GetEvents()))
	for _, e := range m.GetEvents() {
		events = append(events, api.Change{
			Index: api.Index(e.GetIndex()), At: api.Instant(e.GetAtNanos()), Kind: api.ChangeKind(e.GetKind()),
			Reason: api.Status(e.GetWhy()), Name: e.GetName(),
			Session: api.SessionID(e.GetSession()), Label: e.GetLabel(), Owner: e.GetOwner(), Mode: api.Mode(e.GetMode()),
			Permits: api.Permits(e.GetPermits()),
			Grant:   api.GrantID(e.GetGrant()), Token: api.Token(e.GetToken()), Until: api.Instant(e.GetUntilNanos()),
			Turn:    api.WaiterID(e.GetTurn()),
			ByValue: e.GetByValue(),
		})
	}
	return events
}
