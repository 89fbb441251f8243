package cluster

import (
	"context"
	"errors"
	"sync"

	"github.com/hashicorp/raft"
)

// lowTrailingLogs is how many entries are kept behind a snapshot while disk space is low, or the
// log is crowded. Even a few large ones could leave no room for a leader's next batch.
const lowTrailingLogs = 1

// A retention decides how many log entries are kept behind a snapshot.
type retention struct {
	mu      sync.Mutex // guards the fields below; held while Raft is reconfigured
	diskLow bool
	wanted  uint64 // by the snapshot in progress; see machine.Machine.TrailingEntries
}

// changeRetention applies a change to Raft's configuration.
func (n *Node) changeRetention(change func(*retention)) {
	r := &n.retention
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r)
	trailing := max(n.cfg.TrailingLogs, r.wanted)
	if r.diskLow || n.storage.Crowded() {
		trailing = min(trailing, lowTrailingLogs)
	}
	if trailing == n.raft.ReloadableConfig().TrailingLogs {
		return
	}
	if err := n.storage.SetTrailingLogs(trailing); err != nil {
		n.cfg.Logger.Warn("cannot set the number of trailing log entries", "error", err)
	}
}

// takeSnapshots takes a snapshot whenever the state machine or the log requests one. Raft itself
// takes the periodic snapshots.
func (n *Node) takeSnapshots(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.machine.SnapshotDue:
		case <-n.storage.Crowding():
		}
		n.changeRetention(func(r *retention) { r.wanted = n.machine.TrailingEntries() })
		err := n.raft.Snapshot().Error()
		if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && ctx.Err() == nil {
			n.cfg.Logger.Warn("snapshot failed", "error", err)
		}
		n.changeRetention(func(r *retention) { r.wanted = 0 }) // later entries might be large
	}
}
