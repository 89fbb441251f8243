package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// leaveTimeout fits in the 30 s that Kubernetes, ECS and systemd allow after SIGTERM.
const leaveTimeout = 20 * time.Second

// HandOver is the first step of Stop, in which a node with Config.Voters gives up its vote. Only
// the first call has an effect, and only leaving can fail.
func (n internalNode) HandOver(ctx context.Context) error {
	if n.pilot == nil || n.exiting.Swap(true) {
		return nil
	}
	ctx, done := wait.Until(ctx, n.done)
	defer done()
	if n.cfg.LeaveOnStop {
		return n.leave(ctx)
	}
	n.pilot.Stop(ctx)
	return nil
}

func (n *Node) leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	err := n.pilot.Leave(ctx)
	switch failure := n.Err(); {
	case failure != nil && !errors.Is(failure, ErrRetired):
		return failure
	case n.dir.unusable.Load() != nil: // the node was never that member
		return nil
	case err != nil:
		return fmt.Errorf("cluster: leave: %w", err)
	}
	n.hasLeft()
	return nil
}
