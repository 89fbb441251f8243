package fleet

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/supervisor"
	"github.com/lockd-io/lockd/fsm/api"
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
	refusal atomic.Pointer[error]  // of the last attempt to open a session, or nil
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

// Do implements backend.Backend. This replica's own node accepts its TTL, so another refuses it
// only until a deployment that raises the TTL has replaced it. A final error would outlast that: it
// stops a job's Run for good.
func (c *connection) Do(ctx context.Context, command api.Command) (api.Result, error) {
	r, err := c.Backend.Do(ctx, command)
	if command.Op != api.OpOpen || err != nil {
		return r, err
	}
	if r.Status != api.StatusLevel {
		c.refusal.Store(nil)
		return r, nil
	}
	err = fmt.Errorf("%w: a replica with other settings refuses Client.TTL: %s", backend.ErrUnavailable, r.Advice())
	c.refusal.Store(new(err))
	return api.Result{}, err
}

// Capabilities implements backend.Backend. A remote backend assumes a cluster of several nodes.
func (c *connection) Capabilities() capability.Set {
	has, ofNode := c.Backend.Capabilities(), c.node.Server().Node().Capabilities()
	has.Survives, has.Copies = ofNode.Survives, ofNode.Copies
	return has
}

// Forgets implements backend.Forgetter. The replica's own settings apply before it has connected.
func (c *connection) Forgets() string {
	return cmp.Or(backend.Forgets(c.node.Server().Node().Serving()), c.Backend.Forgets())
}

// Diagnose implements backend.Diagnoser.
func (c *connection) Diagnose() error {
	if err := c.node.Server().Node().Serving().Diagnose(); err != nil {
		return err
	}
	if refusal := c.refusal.Load(); refusal != nil {
		return *refusal
	}
	return c.Backend.Diagnose()
}

// ReportOutages implements backend.Diagnoser.
func (c *connection) ReportOutages(l *slog.Logger) (stop func()) { return c.outages.Subscribe(l) }

const (
	// formFor covers the forming of a cluster.
	formFor = 5 * time.Second
	// othersFor is how long after a replica is ready the others can take to appear. A first rollout
	// starts the second replica once the first has been ready for a while, and DNS lists it later.
	othersFor = 2 * time.Minute
)

// watchOutages runs until the node has stopped. Looking for a cluster is part of every start, so it
// is not logged until the replica is ready, and a new cluster's first wait has passed. It is a
// warning only once the replica has been healthy, or the other replicas are overdue.
func (c *connection) watchOutages(firstWait time.Duration) {
	ctx, done := wait.Until(context.Background(), c.node.Done())
	defer done()
	began, wasHealthy := time.Now(), false
	lastUnready := began
	c.outages.Run(ctx, func() error {
		node := c.node.Server()
		wasHealthy = wasHealthy || node.Health() == nil
		if node.Ready() != nil {
			lastUnready = time.Now()
			return nil
		}
		if time.Since(began) < formFor+firstWait {
			return nil
		}
		why := c.Diagnose()
		if why != nil && !wasHealthy && time.Since(lastUnready) < othersFor+firstWait {
			return outage.Starting{Cause: why}
		}
		return why
	})
}
