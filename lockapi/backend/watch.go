package backend

import (
	"context"
	"iter"

	"github.com/lockd-io/lockd/fsm"
)

// Events are what happened to locks, complete up to an entry of the service's log.
type Events struct {
	// Index is that of the entry: a watch that begins after it continues without a gap, and without a repeat.
	Index fsm.Index
	// All are in the order in which they happened. There may be none: then nothing has happened for a while, or only to other names.
	All []fsm.Change
}

// A Watcher is a Backend with Capabilities.Events.
type Watcher interface {
	// Watch yields what happens to the names with a prefix after an entry, or from now on if that is 0. The first Events have none, and come as soon as
	// the watch has begun; later ones come at least every 10 seconds. The last pair has an error: ErrUnavailable if another try may
	// continue after the last Index; ErrTooLate; ErrClosed; or the cause of ctx.
	Watch(ctx context.Context, prefix string, after fsm.Index) iter.Seq2[Events, error]
}
