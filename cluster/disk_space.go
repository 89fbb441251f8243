package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// diskInterval is how often a node checks its free space.
	diskInterval = time.Second
	// transferInterval is the time between attempts to transfer leadership because of low disk
	// space. Each attempt briefly delays commands.
	transferInterval = 10 * time.Second
)

// watchDisk monitors free space until ctx ends. While space is low, the node keeps fewer log
// entries and transfers leadership to a node with more space, if there is one. It also takes a
// snapshot, using the reserved space, and truncates the log.
func (n *Node) watchDisk(ctx context.Context) {
	var before storage.Space
	var transferred time.Time
	for wait.For(ctx, nil, wait.Tick(diskInterval)) {
		now, err := n.storage.CheckSpace()
		if err != nil {
			n.cfg.Logger.Warn("cannot reserve disk space", "error", err)
		}
		n.diskLow.Store(now.Low)
		n.diskFull.Store(now.Full)
		n.adaptToSpace(before, now)
		if now.Low && n.raft.State() == raft.Leader && !n.members.OnlyVoter() && time.Since(transferred) > transferInterval {
			transferred = time.Now()
			if err := n.Transfer(ctx); err != nil {
				n.cfg.Logger.Warn("disk is nearly full, but leadership transfer failed", "error", err)
			}
		}
		if now.Low && !before.Low || now.Full && !before.Full {
			n.machine.RequestSnapshot() // Raft takes none during a leadership transfer
		}
		before = now
	}
}

// adaptToSpace sets how much of the log is kept, and logs it, if a shortage has begun or ended.
func (n *Node) adaptToSpace(before, now storage.Space) {
	if now.Low == before.Low && now.Full == before.Full {
		return
	}
	n.changeRetention(func(r *retention) { r.diskLow = now.Low })
	if problem := diskProblem(now); problem != "" {
		n.cfg.Logger.Warn(problem, "data_dir", n.cfg.DataDir)
	} else {
		n.cfg.Logger.Info("disk space has recovered", "free", now.Free, "data_dir", n.cfg.DataDir)
	}
}

// diskProblem describes a shortage of disk space, or returns "".
func diskProblem(s storage.Space) string {
	switch {
	case s.Full:
		return "the disk is full; this node stores nothing until space is freed"
	case s.Low:
		return fmt.Sprintf("the disk is nearly full (%d MiB free); this node avoids leadership until space is freed",
			s.Free>>20)
	default:
		return ""
	}
}
