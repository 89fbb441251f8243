package cluster

import (
	"context"
	"fmt"
	"iter"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/backend/feed"
)

var _ backend.Watcher = (*Node)(nil)

// Follow returns a reader of changes: locks granted and released, acquires that wait. It begins
// after the given entry, or now if after is 0. It returns backend.ErrTooLate if that entry is too old: a
// node keeps the last 65,536 changes, whether or not somebody follows; after a restart, of these
// only what came after its last snapshot.
//
// To know everything that is held at any moment: call Follow(0), then Inspect, and skip changes
// whose Index is not above View.Index. The changes are those of this node; another may be ahead or
// behind.
func (n *Node) Follow(after fsm.Index) (*feed.Follower, error) {
	return n.machine.Changes.Follow(after)
}

// Watch implements backend.Watcher, with the changes of this node, as Follow.
func (n *Node) Watch(ctx context.Context, prefix string, after fsm.Index) iter.Seq2[backend.Events, error] {
	if after == 0 && n.caughtUp.Load() == nil { // what it applies now is long past
		return func(yield func(backend.Events, error) bool) {
			yield(backend.Events{}, fmt.Errorf("%w: %w", backend.ErrUnavailable, n.Ready()))
		}
	}
	return n.machine.Changes.Watch(ctx, prefix, after)
}
