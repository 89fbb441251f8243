package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

var errManual = fmt.Errorf("cluster: %w: membership is manual, because Voters is not set", backend.ErrUnsupported)

// Leave is Stop for a node with Config.Voters that will not come back. It first hands its vote to a
// node that is staying, and waits for a new one to become sound if necessary. The last node to
// leave ends the cluster, with its stored values. A default data directory is then deleted, and any
// other can be; a node that is opened on it starts empty.
//
// Give ctx about 20 s: after half of its time the node settles for fewer voters. If ctx ends first,
// as it does without a quorum, the error says why, and the node remains a member. The node is
// closed in any case.
func (n *Node) Leave(ctx context.Context) error {
	err := n.internal().Resign(ctx)
	return errors.Join(err, n.Stop(ctx))
}

// Resign is the part of Leave that precedes Stop.
func (n internalNode) Resign(ctx context.Context) error {
	if n.pilot == nil {
		return errManual
	}
	n.leaving.Store(true)
	ctx, done := wait.Until(ctx, n.done)
	defer done()
	err := n.pilot.Leave(ctx)
	switch failure := n.Err(); {
	case err == nil, n.dir.unusable.Load() != nil:
		n.hasLeft()
		return nil
	case failure != nil && !errors.Is(failure, ErrRetired):
		return failure
	}
	return fmt.Errorf("cluster: leave: %w", err)
}

// HandOver is the first step of Stop. With Config.Voters, a voter hands its vote to a sound standby
// if there is one.
func (n internalNode) HandOver(ctx context.Context) {
	if n.pilot == nil {
		return
	}
	ctx, done := wait.Until(ctx, n.done)
	defer done()
	n.pilot.Stop(ctx)
}
