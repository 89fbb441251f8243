package fleet

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/supervisor"
	"github.com/lockd-io/lockd/internal/logging/outage"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// A connection is a remote backend whose errors and logs say what the fleet is waiting for. Only
// the replica's own node knows that.
type connection struct {
	*remote.Backend
	node    *supervisor.Supervisor
	outages outage.Reporter
	onEnd   atomic.Pointer[func()] // nil until there is a client
}

var (
	_ backend.Diagnoser = (*connection)(nil)
	_ session.Embedded  = (*connection)(nil)
)

// OnClusterEnd implements session.Embedded.
func (c *connection) OnClusterEnd(f func()) { c.onEnd.Store(&f) }

// endCluster is called when the replica's node is about to end its cluster.
func (c *connection) endCluster() {
	if f := c.onEnd.Load(); f != nil {
		(*f)()
	}
}

// Capabilities implements backend.Backend. A remote backend assumes a cluster of several nodes.
func (c *connection) Capabilities() capability.Set {
	has, ofNode := c.Backend.Capabilities(), c.node.Server().Node().Capabilities()
	has.Survives, has.Copies = ofNode.Survives, ofNode.Copies
	return has
}

// Diagnose implements backend.Diagnoser.
func (c *connection) Diagnose() error {
	if err := c.node.Server().Node().Serving().Diagnose(); err != nil {
		return err
	}
	return c.Backend.Diagnose()
}

// ReportOutages implements backend.Diagnoser.
func (c *connection) ReportOutages(l *slog.Logger) (stop func()) { return c.outages.Subscribe(l) }

// startFor covers the forming of a cluster, and its first wait.
const startFor = backend.DefaultTTL + 5*time.Second

// watchOutages runs until the node has stopped. Looking for a cluster is part of every start, so it
// is no outage until the replica is ready, and has run for startFor.
func (c *connection) watchOutages() {
	ctx, done := wait.Until(context.Background(), c.node.Done())
	defer done()
	wait.For(ctx, nil, startFor)
	c.outages.Run(ctx, func() error {
		if c.node.Server().Ready() != nil {
			return nil
		}
		return c.Diagnose()
	})
}
