package mem

import (
	"context"
	"iter"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
)

var _ backend.Watcher = (*Backend)(nil)

// Watch implements backend.Watcher.
func (b *Backend) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if _, err := b.Do(ctx, api.Command{Op: api.OpRead}); err != nil { // also creates an entry to resume after
			yield(backend.Events{}, err)
			return
		}
		ctx, end := context.WithCancelCause(ctx)
		defer end(nil)
		defer context.AfterFunc(b.open, func() { end(backend.ErrClosed) })()
		b.machine.changes.Watch(ctx, q)(yield)
	}
}

// A Follower reads the changes of [Backend.Follow]. Its method Next(ctx, dst) waits for changes and
// appends them to dst. Call Close when it is no longer needed.
type Follower = feed.Follower

// Follow returns all changes after an entry, unfiltered, as a node does for its protocols.
func (b *Backend) Follow(after api.Index) (*Follower, error) {
	return b.machine.changes.Follow(after)
}
