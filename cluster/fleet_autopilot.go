package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

// This file connects the node to package autopilot, which implements Config.Voters.

// votersMax is the largest practical number, since every write waits for a quorum.
const votersMax = 7

func (c *Config) invalidForAutopilot() (wrong []FieldError) {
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

func (c *Config) isAlone() bool { return len(c.Join) == 0 && c.Discover == nil }

// seeds returns Config.Join, unless the autopilot uses it.
func (n *Node) seeds() []string {
	if n.cfg.Voters > 0 {
		return nil
	}
	return n.cfg.Join
}

func (n *Node) newPilot() *autopilot.Pilot {
	discover := n.cfg.discover
	if n.cfg.isAlone() {
		discover = func(context.Context) ([]string, error) { return []string{n.address}, nil }
	}
	return autopilot.New(autopilot.Options{
		Config: autopilot.Config{
			Address: n.address, Zone: n.cfg.Zone,
			Build:       autopilot.Build{Level: n.peers.MaxLevel},
			Goal:        autopilot.Goal{Voters: n.cfg.Voters, Standbys: cmp.Or(n.cfg.StandbysMax, member.Max)},
			MinReplicas: max(1, n.cfg.BootstrapExpect),
			Interval:    n.cfg.HeartbeatTimeout * 3 / 2, Alone: n.cfg.isAlone(),
			Unconfirmed: n.dir.unconfirmed(),
		},
		Node: pilotedNode{n}, Discover: discover, Locate: n.ownAddresses, Dial: n.peers.DialFleet,
		Elapsed: n.unslewed, WallClock: n.peers.WallClock, Logger: n.cfg.Logger, Alarm: n.alarm, Warn: n.warn,
	})
}

// alarm and warn log even if the node has no logger.
func (n *Node) alarm(message string, args ...any) { n.mustLog(slog.LevelError, message, args) }
func (n *Node) warn(message string, args ...any)  { n.mustLog(slog.LevelWarn, message, args) }

func (n *Node) mustLog(level slog.Level, message string, args []any) {
	if n.cfg.withoutLogger {
		slog.Log(context.Background(), level, "lockd: "+message, append(args, "node", n.cfg.ID)...)
		return
	}
	n.cfg.Logger.Log(context.Background(), level, message, args...)
}

func (n *Node) serveFleet(conn *transport.Conn) {
	if n.pilot == nil {
		n.peers.LogRefusal(conn.Peer.ID, errors.New("it manages its own membership (Voters), and this node does not"))
		conn.Close()
		return
	}
	n.pilot.Serve(n.ctx, conn)
}

// steer is the leader.Dependent that runs the planner while this node leads.
func (n *Node) steer(ctx context.Context, current *leader.Leader) {
	if n.pilot == nil {
		return
	}
	n.pilot.Wake()
	if current.Proposer == nil {
		return
	}
	// The log must begin with the feature level, and this node must have applied it.
	for !n.identity.Record().Formed() || n.members.Barrier(ctx) != nil {
		if !wait.For(ctx, nil, readyMin) {
			return
		}
	}
	if n.machine.View().Unrestored() && n.identity.Record().Previous.Lost {
		n.restoreRetired(ctx)
	}
	// Only this node has the old log, so it stays the only member until that is restored.
	for n.machine.View().Unrestored() {
		if !wait.For(ctx, nil, n.cfg.HeartbeatTimeout) {
			return
		}
	}
	n.pilot.Lead(ctx)
}

// suspended reports whether this node leads, but must neither grant nor renew.
func (n *Node) suspended() bool {
	return n.pilot != nil && n.pilot.Suspended() && n.raft.State() == raft.Leader
}

// pausesTime reports whether machine time must stop for a suspension. It keeps running during a
// grace period, in which no lock can change hands, or a recovery would wait for the lost cluster's
// leases twice.
func (n *Node) pausesTime() bool { return n.suspended() && !n.machine.InGracePeriod() }

// refused stops a node that the cluster has permanently refused. With the autopilot, one that was
// merely removed starts over, and so does a copy of a default directory.
func (n *Node) refused(why error) {
	refusal, _ := errors.AsType[*peers.RefusedError](why)
	if refusal != nil && refusal.AsCopy() && n.cfg.hasDefaultDir() {
		pilotedNode{n}.SetAside(why)
		return
	}
	if n.pilot == nil || refusal == nil || refusal.Code != peers.RefusedRemoved {
		n.fail(why)
		return
	}
	go n.pilot.Removed() // the caller might hold the driver's lock
}

// A pilotedNode implements autopilot.Node.
type pilotedNode struct{ *Node }

func (n pilotedNode) Facts() autopilot.Facts {
	current := n.leadership.Current()
	f := autopilot.Facts{
		Cluster: n.identity.ClusterID(), Leader: current.Address, Leads: current.Proposer != nil,
		CaughtUp: n.caughtUp.Load() != nil || n.hasRestoredPrevious(),
		Founding: len(n.identity.Record().InitialMembers) > 0, Full: n.diskFull.Load(),
		Level: n.machine.Level(), LastToken: api.Token(n.machine.KeyspaceRevision()),
	}
	f.LastTerm, f.LastIndex = n.lastTerm(), api.Index(n.lastIndex())
	var ranks map[string]int
	if f.Leads {
		ranks, f.Predecessors = n.members.View().Tiers(), n.machine.Predecessors()
	}
	for _, m := range n.members.Nodes() {
		f.Members = append(f.Members, autopilot.Replica{
			Ref: m.Ref, Address: m.Address, Voter: m.Voter, Leader: m.Leader, Alive: m.Alive,
			CaughtUp: f.Leads && n.members.CaughtUp(m.ID), Rank: ranks[m.ID],
		})
	}
	return f
}

// lastTerm returns the term of the last entry, which Raft exports only among its statistics.
func (n pilotedNode) lastTerm() uint64 {
	stats := n.raft.Stats()
	logged, _ := strconv.ParseUint(stats["last_log_term"], 10, 64)
	compacted, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return max(logged, compacted)
}

func (n pilotedNode) Record() datadir.Record { return n.identity.Record() }

func (n pilotedNode) Amend(change func(*datadir.Record)) error {
	err := n.driver.Amend(change)
	if err != nil && n.ctx.Err() == nil {
		n.fail(err)
	}
	return err
}

func (n pilotedNode) Restart() { n.fail(ErrRetired) }

func (n pilotedNode) CheckRemoved(ctx context.Context) { n.members.CheckRemoved(ctx) }

func (n pilotedNode) Barrier(ctx context.Context) error { return n.members.Barrier(ctx) }

func (n pilotedNode) Execute(ctx context.Context, step planner.Step) error {
	request := peers.Request{Kind: peers.RequestChange, Step: &step, Change: backend.NewNonce()}
	refusal := n.members.ExecuteStep(ctx, request)
	if refusal != (peers.Refusal{}) {
		return errors.New(refusal.Reason)
	}
	return nil
}

func (n pilotedNode) RaiseTokens(ctx context.Context, floor api.Token) error {
	return n.commit(ctx, api.Command{Op: api.OpSupersede, Floor: floor})
}

// Supersede commits another cluster as a predecessor of this one, even while the leader is
// suspended. On the leader, the state machine lists it once Supersede has succeeded.
func (n pilotedNode) Supersede(ctx context.Context, other member.ClusterID) error {
	return n.commit(ctx, api.Command{Op: api.OpSupersede, Past: &api.Past{Clusters: []string{other.String()}}})
}

func (n pilotedNode) LongestLease() time.Duration { return n.machine.LongestLease() }

func (n pilotedNode) Stores() bool { return n.machine.View().Stores() }

// WindDown tells every holder to stop. It succeeds even while the leader is suspended.
func (n pilotedNode) WindDown(ctx context.Context) (holding int, err error) {
	for more := true; more; {
		r, err := n.do(ctx, api.Command{Op: api.OpWindDown, Nonce: backend.NewNonce()})
		if err := cmp.Or(err, backend.ErrorOf(r)); err != nil {
			return 0, err
		}
		more = r.Unfinished()
	}
	return n.machine.View().Holding(), nil
}

func (n pilotedNode) BeforeEnd() {
	if notify := n.cfg.Wiring.BeforeEnd; notify != nil {
		notify()
	}
}

// Ending commits entries until one adds no token and no longer lease, because the inbox can still
// hold commands that it accepted before the suspension.
func (n pilotedNode) Ending(ctx context.Context) (e member.Ending, err error) {
	for before := (member.Ending{Quiet: -1}); e.Token > before.Token || e.Quiet > before.Quiet; {
		before = e
		if err := n.Barrier(ctx); err != nil {
			return member.Ending{}, err
		}
		e.Cluster = n.identity.ClusterID()
		e.Token = api.Token(n.machine.KeyspaceRevision())
		e.Quiet = n.LongestLease()
	}
	if !n.members.OnlyVoter() {
		return member.Ending{}, errors.New("another node has become a voter")
	}
	// A successor derives its IDs from this token too.
	//fault:successor-repeats-ids skip
	e.Token = max(e.Token, n.machine.View().SuccessorFloor())
	return e, nil
}
