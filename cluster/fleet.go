package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/bootstrap"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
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

// dispensable is true of non-voters, and of voters that are being restarted. A replica that leaves
// exits once it has no vote, which is before the leader removes it.
func (m fleetMode) dispensable(peer member.Ref) bool {
	pilot := m.pilot.Load()
	return !m.node.table.IsVoter(peer) || pilot != nil && pilot.AwaitsRestart(peer)
}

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
	n.durability = durable{}
	if n.cfg.LeaveOnClose {
		n.durability = forgetful{n, n.cfg.fleetSettings()}
	}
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
			Address: n.address, Zone: n.cfg.Zone, Level: n.peers.MaxLevel, OldestLevel: api.LevelReleased,
			Goal:        autopilot.Goal{Voters: n.cfg.Voters, Standbys: cmp.Or(n.cfg.StandbysMax, member.Max)},
			MinReplicas: minReplicas, MinIsDefault: isDefault,
			Interval: n.cfg.HeartbeatTimeout * 3 / 2, Alone: n.cfg.isAlone(),
			Unconfirmed: n.dir.unconfirmed(), BootstrapWait: n.cfg.bootstrapWait(),
			AwaitBackup: n.cfg.AwaitBackup,
		},
		Node: piloted, Discover: discover, Locate: piloted.ownAddresses, Dial: n.peers.DialFleet,
		Elapsed: n.unslewed, WallClock: n.peers.WallClock, Logger: n.cfg.Logger, Alarm: n.alarm, Warn: n.warn,
		HeartbeatTimeout: n.cfg.HeartbeatTimeout,
	})
}

// votersMax is the largest practical number, since every write waits for a quorum.
const votersMax = 7

func (c *Config) invalidForFleet() (wrong []FieldError) {
	refuse := func(bad bool, field string, value any, format string, args ...any) {
		if bad {
			wrong = append(wrong, FieldError{field, fmt.Sprint(value), fmt.Sprintf(format, args...)})
		}
	}
	refuse(c.Voters != 0 && (c.Voters%2 != 1 || c.Voters > votersMax), "Voters", c.Voters, "must be 1, 3, 5 or 7")
	refuse(c.StandbysMax < 0, "StandbysMax", c.StandbysMax, "negative")
	refuse(!api.ValidText(c.Zone, autopilot.ZoneSizeMax), "Zone", "", "must be at most %d bytes of UTF-8",
		autopilot.ZoneSizeMax)
	// Otherwise one missing variable would leave every node alone, each granting every lock.
	refuse(c.Voters > 0 && c.isAlone() && !c.BootstrapAlone, "Join", "",
		"required with Voters, to list every running node (or set Discover; or BootstrapAlone, if there is no other)")
	refuse(c.Voters > 0 && c.isAlone() && c.BootstrapExpect > 1, "BootstrapExpect", c.BootstrapExpect,
		"more than this node, which has no way to find others")
	return wrong
}

// minReplicas returns how many nodes must form a cluster together, and whether that is the default.
// A node that finds only itself might have the wrong discovery, as might each of the others.
func (c *Config) minReplicas() (n int, isDefault bool) {
	//fault:lone-replica-forms true
	if c.BootstrapExpect > 0 || c.isAlone() {
		return max(1, c.BootstrapExpect), false
	}
	return 2, true
}

func (c *Config) isAlone() bool { return len(c.Join) == 0 && c.Discover == nil }

// A fleetDiscovery has the autopilot's streams instead of gossip.
type fleetDiscovery struct {
	node  *Node
	pilot *autopilot.Pilot
}

func (d fleetDiscovery) serve(conn *transport.Conn) {
	if conn.Kind == transport.KindGossip {
		conn.Close()
		return
	}
	d.pilot.Serve(d.node.ctx, conn)
}

func (d fleetDiscovery) clocks() map[string]api.WallTime { return d.pilot.Clocks() }

func (d fleetDiscovery) rival() *member.Rival {
	return cmp.Or(d.node.peers.Rival(), d.pilot.Status().Rival)
}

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

// fleetSpares are the nodes beyond Config.StandbysMax, and those that are yet to be added.
type fleetSpares struct {
	node  *Node
	pilot *autopilot.Pilot
}

func (s fleetSpares) selfIsSpare() bool { return s.node.raft.LastIndex() == 0 }

// selfIsConnected stays true while a spare is being made a standby.
func (s fleetSpares) selfIsConnected() bool {
	n := s.node
	if n.cfg.StandbysMax == 0 || n.caughtUp.Load() != nil || n.leadership.Current().Proposer != nil {
		return false
	}
	return s.pilot.Status().Connected
}

// A fleetSuspension is the autopilot's. Package autopilot says when it suspends a leader.
type fleetSuspension struct {
	node  *Node
	pilot *autopilot.Pilot
}

func (s fleetSuspension) active() bool { return s.pilot.Suspended() }

func (s fleetSuspension) reason() string {
	if s.node.suspended() {
		return cmp.Or(s.pilot.Status().Suspended, "the cluster is suspended")
	}
	return s.pilot.LeaderSuspended()
}

func (s fleetSuspension) quietFor() time.Duration { return s.pilot.QuietFor() }

// A fleetReporter describes the node as the autopilot sees it.
type fleetReporter struct {
	node     *Node
	pilot    *autopilot.Pilot
	wasReady *atomic.Bool // see wiring.Extras.WasReady
}

func (r fleetReporter) ready() error {
	n := r.node
	switch {
	case n.stopping.Load():
		return n.Health()
	case r.wasReady.Load():
		return nil
	case n.Err() != nil:
		return n.Err()
	}
	if why := r.pilot.Status().Unready; why != "" {
		return errors.New("cluster: " + why)
	}
	r.wasReady.Store(true)
	return nil
}

func (r fleetReporter) leaderChanges() <-chan struct{} {
	if r.node.spares.selfIsSpare() {
		return r.pilot.Status().Changed
	}
	return r.node.leadership.Current().Changed
}

// checkDataDir finds no problem: without its directory, the node would join as a new one.
func (fleetReporter) checkDataDir() error { return nil }

func (r fleetReporter) waitReason() string {
	n, status := r.node, r.pilot.Status()
	if status.Waiting == "" && n.spares.selfIsSpare() && n.cfg.StandbysMax == 0 {
		status.Waiting = "waiting for the leader to add this node"
	}
	return cmp.Or(n.describeSuspension(), status.Waiting)
}

func (fleetReporter) addMetrics(*admin.Metrics) {}

// addStatus adds what the autopilot knows. A node that is not a member still knows its cluster from
// the leader's roster. It reports that as its status, so that its clients find the members.
func (r fleetReporter) addStatus(s *admin.Status) {
	n, known := r.node, r.pilot.Status()
	s.Fleet = &admin.FleetStatus{Spare: n.spares.selfIsSpare(), Unconfirmed: n.dir.unconfirmed(), Problems: known.Problems}
	if s.Leader == "" && (known.Leader == "" || !s.Fleet.Spare) {
		s.Fleet.Listed = slices.Clone(known.Listed)
		s.Fleet.LastTerm, s.Fleet.LastIndex = api.Term(pilotedNode{n}.lastTerm()), api.Index(n.lastIndex())
		if kept := n.identity.Record().Previous.Kept(); s.Fleet.Spare {
			s.Fleet.LastTerm, s.Fleet.LastIndex = api.Term(kept.LastTerm), kept.LastIndex
		}
	}
	if s.Fleet.Spare && known.Cluster.Known() { // it might never have had a roster
		s.ClusterID = known.Cluster.String()
	}
	if known.Roster == nil {
		return
	}
	s.Fleet.Spares = known.Roster.Spares
	if s.Fleet.Spare {
		s.Level = known.Roster.Level
	}
	for _, m := range known.Roster.Members {
		if s.Fleet.Spare {
			alive := m.Alive && known.Leader != "" // otherwise the roster is stale
			s.Nodes = append(s.Nodes, admin.NodeStatus{ID: m.ID, Address: m.Address, Voter: m.Voter, Alive: alive})
		}
		if s.Fleet.Spare && m.Leader && known.Leader != "" {
			s.Leader = m.ID
		}
		if i := slices.IndexFunc(s.Nodes, func(other admin.NodeStatus) bool { return other.ID == m.ID }); i >= 0 {
			s.Nodes[i].Zone, s.Nodes[i].Leaving = m.Zone, m.Leaving != 0
		}
	}
	if s.Leader != "" {
		s.Fleet.Tolerates = known.Roster.Tolerates()
	}
}
