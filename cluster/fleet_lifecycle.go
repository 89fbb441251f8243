package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/internal/wait"
)

// A fleetLifecycle leaves every change to the autopilot.
type fleetLifecycle struct {
	node    *Node
	pilot   *autopilot.Pilot
	removed <-chan struct{} // see fleetMode
}

func (l fleetLifecycle) start() {
	n := l.node
	n.background.Go(func() { l.pilot.Run(n.ctx) })
	n.background.Go(func() {
		select {
		case <-l.removed:
			l.pilot.Removed()
		case <-n.ctx.Done():
		}
	})
}

// lead runs the planner while this node leads.
func (l fleetLifecycle) lead(ctx context.Context, current *leader.Leader) {
	n := l.node
	l.pilot.Wake()
	if current.Proposer == nil {
		return
	}
	// The log must begin with the feature level, and this node must have applied it.
	for !n.identity.Record().Formed() || n.members.Barrier(ctx) != nil {
		if !wait.For(ctx, nil, readyMin) {
			return
		}
	}
	if n.restoresKeptLog() {
		pilotedNode{n}.restoreRetired(ctx)
	}
	// Only this node has the old log, so it stays the only member until that is restored.
	//fault:interrupted-restore-stops-the-planner n.restoresKeptLog() -> n.machine.View().Unrestored()
	for n.restoresKeptLog() {
		if !wait.For(ctx, nil, n.cfg.HeartbeatTimeout) {
			return
		}
	}
	l.pilot.Lead(ctx)
}

func (l fleetLifecycle) handOver(ctx context.Context) error {
	if l.node.cfg.LeaveOnClose {
		return l.leave(ctx)
	}
	l.pilot.Stop(ctx)
	return nil
}

func (l fleetLifecycle) leave(ctx context.Context) error {
	n := l.node
	n.leaving.Store(true)
	err := l.pilot.Leave(ctx)
	switch failure := n.Err(); {
	case failure != nil && !errors.Is(failure, ErrRetired):
		return failure
	case n.dir.unusable.Load() != nil: // the node was never that member
		return nil
	case err != nil:
		return fmt.Errorf("cluster: leave: %w", err)
	}
	n.dir.left.Store(new(l.pilot.Endings()))
	return nil
}
