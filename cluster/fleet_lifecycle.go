package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// handOverTimeout fits in the 30 s that Kubernetes, ECS and systemd allow after SIGTERM.
const handOverTimeout = 20 * time.Second

// HandOver is the first step of Close, in which a node with Config.Voters gives up its vote.
// Further calls only wait for the first, and return no error.
func (n internalNode) HandOver(ctx context.Context) (err error) {
	n.handOverOnce.Do(func() {
		ctx, done := wait.Until(ctx, n.done)
		defer done()
		ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
		defer cancel()
		if n.cfg.LeaveOnClose {
			err = n.leave(ctx)
		} else if n.pilot != nil {
			n.pilot.Stop(ctx)
		}
	})
	return err
}

func (n *Node) leave(ctx context.Context) error {
	n.leaving.Store(true)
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
