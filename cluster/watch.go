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

// Follow returns a reader of changes: grants, releases and queued acquires. It starts after the
// given entry, or now if after is 0. It returns backend.ErrTooLate if that entry is too old. A node
// retains the last 65,536 changes, even without readers; after a restart, only those since its last
// snapshot.
//
// To track all held locks, call Follow(0), then Inspect, and skip changes whose Index is at most
// View.Index. The changes are local; other nodes may be ahead or behind.
func (n *Node) Follow(after fsm.Index) (*feed.Follower, error) {
	return n.machine.Changes.Follow(after)
}

// Watch implements backend.Watcher. Like Follow, it reports local changes.
func (n *Node) Watch(ctx context.Context, prefix string, after fsm.Index) iter.Seq2[backend.Events, error] {
	if after == 0 && n.caughtUp.Load() == nil { // still replaying old entries
		return func(yield func(backend.Events, error) bool) {
			yield(backend.Events{}, fmt.Errorf("%w: %w", backend.ErrUnavailable, n.Ready()))
		}
	}
	return n.machine.Changes.Watch(ctx, prefix, after)
}
