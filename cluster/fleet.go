package cluster

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/bootstrap"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// fleetMode is the mode with Config.Voters, which package autopilot implements. membership.go
// compares it with fixed members.
type fleetMode struct {
	node *Node
	// The autopilot is created last. These two connect the earlier parts to it.
	pilot   *atomic.Pointer[autopilot.Pilot]
	removed chan struct{} // capacity 1; the leader has said that this node is no member
}

func newFleetMode(n *Node) fleetMode {
	return fleetMode{node: n, pilot: new(atomic.Pointer[autopilot.Pilot]), removed: make(chan struct{}, 1)}
}

// refused stops the node. One that was merely removed starts over, and so does a copy of a default
// directory.
func (m fleetMode) refused(why error) {
	refusal, _ := errors.AsType[*peers.RefusedError](why)
	switch {
	case refusal != nil && refusal.AsCopy() && m.node.cfg.hasDefaultDir():
		pilotedNode{m.node}.SetAside(why)
	case refusal != nil && refusal.Code == peers.RefusedRemoved:
		wait.Wake(m.removed)
	default:
		m.node.fail(why)
	}
}

// dispensable is true of non-voters. A replica that leaves exits once it has no vote, which is
// before the leader removes it.
func (m fleetMode) dispensable(peer member.Ref) bool { return !m.node.table.IsVoter(peer) }

func (m fleetMode) createParts() {
	n := m.node
	n.members = n.newManager(nil, m.addresses) // only the autopilot uses Config.Join
	options := n.bootstrapOptions(nil, m.addresses)
	options.Passive = true
	n.driver = bootstrap.New(options)
	pilot := m.newPilot()
	m.pilot.Store(pilot)
	n.discovery = fleetDiscovery{n, pilot}
	n.lifecycle = fleetLifecycle{n, pilot, m.removed}
	n.spares = fleetSpares{n, pilot}
	n.suspension = fleetSuspension{n, pilot}
	n.reporter = fleetReporter{n, pilot, cmp.Or(n.cfg.Wiring.WasReady, new(atomic.Bool))}
}

// addresses returns the leader's address, if the autopilot knows it. A member that has moved
// otherwise needs every listed address, because all the other members might have moved too.
func (m fleetMode) addresses() []string {
	n, pilot := m.node, m.pilot.Load()
	if pilot == nil {
		return nil
	}
	known := pilot.Status()
	if known.Leader != "" {
		return []string{known.Leader}
	}
	if at, isMember := n.table.Member(n.cfg.ID); isMember && at.Address != n.address {
		return known.Listed
	}
	return nil
}

func (m fleetMode) newPilot() *autopilot.Pilot {
	n, piloted := m.node, pilotedNode{m.node}
	_, _ = n.port.Names().Known(n.address) // so that ownAddresses need not wait after the first discovery
	discover := n.cfg.discover
	if n.cfg.isAlone() {
		discover = func(context.Context) ([]string, error) { return []string{n.address}, nil }
	}
	minReplicas, isDefault := n.cfg.minReplicas()
	return autopilot.New(autopilot.Options{
		Config: autopilot.Config{
			Address: n.address, Zone: n.cfg.Zone, Level: n.peers.MaxLevel,
			Goal:        autopilot.Goal{Voters: n.cfg.Voters, Standbys: cmp.Or(n.cfg.StandbysMax, member.Max)},
			MinReplicas: minReplicas, MinIsDefault: isDefault,
			Interval: n.cfg.HeartbeatTimeout * 3 / 2, Alone: n.cfg.isAlone(),
			Unconfirmed: n.dir.unconfirmed(), BootstrapWait: cmp.Or(n.cfg.BootstrapWait, backend.DefaultTTL),
			OwnTTL: max(n.cfg.Wiring.ClientTTL, backend.DefaultTTL),
		},
		Node: piloted, Discover: discover, Locate: piloted.ownAddresses, Dial: n.peers.DialFleet,
		Elapsed: n.unslewed, WallClock: n.peers.WallClock, Logger: n.cfg.Logger, Alarm: n.alarm, Warn: n.warn,
		HeartbeatTimeout: n.cfg.HeartbeatTimeout,
	})
}
