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
	// diskInterval is how often a node looks at its free space.
	diskInterval = time.Second
	// lowTrailingLogs is how many entries are kept behind a snapshot while the disk is low.
	lowTrailingLogs = 16
	// transferInterval is the time between attempts to hand over the leadership because of the disk.
	// Each one delays commands for a moment.
	transferInterval = 10 * time.Second
)

// watchDisk runs until ctx ends. While the disk is low, the node keeps less log, and another node leads
// if there is one with more space. It also takes a snapshot, for which there is a reserve, and deletes the
// log before it.
func (n *Node) watchDisk(ctx context.Context) {
	var before storage.Space
	var transferred time.Time
	for wait.For(ctx, nil, diskInterval) {
		now, err := n.storage.CheckSpace()
		if err != nil {
			n.cfg.Logger.Warn("no reserve on the disk", "error", err)
		}
		if now.Low != before.Low || now.Full != before.Full {
			n.diskChanged(now)
		}
		if now.Low && n.raft.State() == raft.Leader && !n.members.OnlyVoter() && time.Since(transferred) > transferInterval {
			transferred = time.Now()
			if err := n.Transfer(ctx); err != nil {
				n.cfg.Logger.Warn("this node leads on, though its disk is nearly full", "error", err)
			}
		}
		if now.Low && !before.Low || now.Full && !before.Full {
			n.machine.RequestSnapshot() // raft takes none while it hands over the leadership
		}
		before = now
	}
}

func (n *Node) diskChanged(now storage.Space) {
	trailing := n.cfg.TrailingLogs
	if now.Low {
		trailing = min(trailing, lowTrailingLogs)
	}
	if err := n.storage.SetTrailingLogs(trailing); err != nil {
		n.cfg.Logger.Warn("raft does not take the number of entries to keep", "error", err)
	}
	if problem := diskProblem(now); problem != "" {
		n.cfg.Logger.Warn(problem, "data_dir", n.cfg.DataDir)
	} else {
		n.cfg.Logger.Info("the disk has space again", "free", now.Free, "data_dir", n.cfg.DataDir)
	}
}

// diskProblem says what the disk lacks; "" if nothing.
func diskProblem(s storage.Space) string {
	switch {
	case s.Full:
		return "the disk is full; this node stores nothing until space is freed"
	case s.Low:
		return fmt.Sprintf("the disk is nearly full (%d MiB free); this node avoids leadership until space is freed", s.Free>>20)
	default:
		return ""
	}
}
