package backend

import (
	"context"
	"iter"

	"github.com/lockd-io/lockd/fsm"
)

// Events is a batch of changes, complete up to an entry of the service's log.
type Events struct {
	// Index is that entry. A watch that starts after it has neither gaps nor duplicates.
	Index fsm.Index
	// All is in order. It is empty if nothing has happened to the watched names for a while.
	All []fsm.Change
}

// A Watcher is a Backend with Capabilities.Events.
type Watcher interface {
	// Watch yields the changes to names with the prefix after the given entry, or from now on if
	// that is 0. The first batch is empty and arrives as soon as the watch has started; later ones
	// arrive at least every 10 seconds. The last pair carries an error: ErrUnavailable if a new
	// watch can continue after the last Index, ErrTooLate, ErrClosed, or ctx's cause.
	Watch(ctx context.Context, prefix string, after fsm.Index) iter.Seq2[Events, error]
}
