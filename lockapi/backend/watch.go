package backend

import (
	"context"
	"iter"

	"github.com/lockd-io/lockd/fsm/api"
)

// A WatchQuery selects events.
type WatchQuery struct {
	Prefix string    // of the names; empty means all
	After  api.Index // the entry after which to start; 0 means now
	// Stores also asks for api.ChangeStored.
	Stores bool
}

// Events is a batch of changes, complete up to an entry of the service's log.
type Events struct {
	// Index is that entry. A watch that starts after it has neither gaps nor duplicates.
	Index api.Index
	// All is in order. It is empty if nothing has happened to the watched names for a while.
	All []api.Change
	// Cluster identifies the log that Index refers to, or is empty if the backend has only one. A
	// cluster that is restored from a backup has a new log.
	Cluster string
}

// A CompactedError is ErrCompacted from a node that says which events it does have.
type CompactedError struct {
	// Oldest is the lowest index after which a watch can start on that node, or 0 if unknown.
	Oldest api.Index
}

// Error implements error.
func (*CompactedError) Error() string { return ErrCompacted.Error() }

// Unwrap returns ErrCompacted.
func (*CompactedError) Unwrap() error { return ErrCompacted }

// A Watcher is a Backend with capability.Set.Events.
type Watcher interface {
	// Watch yields the changes that the query selects. The first batch is empty and arrives as soon
	// as the watch has started; later ones arrive at least every 10 seconds. The last pair carries
	// an error: ErrUnavailable if a new watch can continue after the last Index, ErrCompacted,
	// ErrClosed, or ctx's cause.
	Watch(ctx context.Context, q WatchQuery) iter.Seq2[Events, error]
}
