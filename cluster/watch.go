package cluster

import (
	"context"
	"fmt"
	"iter"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// watchStartHeartbeats is how many heartbeat timeouts a watch waits for its node to catch up, which
// is enough for an election. After that the client is better off with another node.
const watchStartHeartbeats = 4

var _ backend.Watcher = internalNode{}

// Follow returns a reader of changes: grants, releases and queued acquires. It starts after the
// given entry, or now if after is 0. It returns backend.ErrCompacted if that entry is too old. A
// node retains the last 65,536 changes, even without readers; after a restart, only those since its
// last snapshot.
//
// To track all held locks, call Follow(0), then Inspect, and skip changes whose Index is at most
// View.Index. The changes are local; other nodes may be ahead or behind.
func (n internalNode) Follow(after api.Index) (*feed.Follower, error) {
	return n.machine.Changes.Follow(after)
}

// Past returns up to limit of one lock's changes, among those that Follow retains.
func (n internalNode) Past(name string, limit int) feed.Past {
	return n.machine.Changes.Past(name, limit)
}

// History returns the recent load and rejected deadlocks.
func (n internalNode) History() *history.Recorder { return &n.machine.History }

// Watch implements backend.Watcher. Like Follow, it reports local changes. An index beyond the end
// of the cluster's log, such as one from before a restore, is a backend.CompactedError.
func (n internalNode) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := n.checkWatchStart(ctx, q.After); err != nil {
			yield(backend.Events{}, err)
			return
		}
		cluster := n.identity.ClusterID().String()
		for events, err := range n.machine.Changes.Watch(ctx, q) {
			events.Cluster = cluster
			if !yield(events, err) {
				return
			}
		}
	}
}

// checkWatchStart returns an error unless this node has reached the entry after which a watch
// starts. A linearizable read distinguishes a node that lags from an index of another log.
func (n *Node) checkWatchStart(ctx context.Context, after api.Index) error {
	if after == 0 && n.caughtUp.Load() == nil { // still replaying old entries
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, n.Health())
	}
	if after <= n.machine.AppliedIndex() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, watchStartHeartbeats*n.cfg.HeartbeatTimeout)
	defer cancel()
	view, err := n.readState(ctx, false)
	switch {
	case err != nil:
		return fmt.Errorf("%w: this node has not reached entry %d: %w", backend.ErrUnavailable, after, err)
	case after > view.Applied():
		return &backend.CompactedError{Oldest: n.machine.Changes.Oldest()}
	}
	return nil
}
