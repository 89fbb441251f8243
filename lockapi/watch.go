package lockapi

import (
	"context"
	"iter"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An Event is a change to one lock.
type Event struct {
	Index  uint64        // the log entry that caused it
	At     time.Duration // when it happened, on the service's clock
	Kind   EventKind
	Reason string // why a grant or a wait ended; empty for a release, and for a granted wait
	Name   string
	Party
	Permits int
	Grant   uint64 // identifies the grant across its events
	Token   Token
}

// EventKind is the kind of an Event.
type EventKind string

// The kinds of events.
const (
	EventGranted  EventKind = "granted"  // the lock was granted, or reentered
	EventExtended EventKind = "extended" // a grant's deadline moved
	EventEnded    EventKind = "ended"    // a grant ended
	EventQueued   EventKind = "queued"   // an acquire joined the queue
	EventLeft     EventKind = "left"     // an acquire left the queue
)

// Events is a batch of events, complete up to an entry of the service's log.
type Events struct {
	Index uint64  // a watch that starts after this index has neither gaps nor duplicates
	All   []Event // in order; empty if nothing happened to the watched locks
}

// Watch yields, in order, the changes that any client makes to locks whose names start with prefix.
// It starts after an Events.Index, which may come from another client, or now if after is 0.
//
//	for events, err := range client.Watch(ctx, "jobs/", last) {
//		if err != nil {
//			return err
//		}
//		for _, e := range events.All {
//			fmt.Println(e.Name, e.Kind, e.Label)
//		}
//		last = events.Index
//	}
//
// The first batch is empty and signals that the watch has started: a List or Inspect from then on
// misses nothing. If a node fails, the watch continues on another without gaps or duplicates.
//
// The last pair carries the error that ended the watch. ErrCompacted means that the service has
// discarded the next events, or was restored from a backup: read the locks again and watch from now
// on. ErrUnsupported means that the backend lacks capability.Set.Events, and ErrForbidden that the
// client has no right to read the whole prefix. Other errors are ErrClosed, ErrInvalid and ctx's.
func (c *Client) Watch(ctx context.Context, prefix string, after uint64) iter.Seq2[Events, error] {
	return func(yield func(Events, error) bool) {
		err := c.engine.Watch(ctx, prefix, api.Index(after), func(batch backend.Events) bool {
			return yield(Events{uint64(batch.Index), convertAll(batch.All, publicEvent)}, nil)
		})
		if err != nil {
			yield(Events{}, c.wrapError("watch", prefix, err))
		}
	}
}
