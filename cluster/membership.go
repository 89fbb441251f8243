package cluster

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/transport"
)

// A node has fixed members, or belongs to a fleet (Config.Voters). Open chooses between the two
// once, and the rest of the node uses the interfaces below. fixed.go implements all of them for
// fixed members, and fleet.go for a fleet. This is what differs:
//
//	            fixed members                        a fleet
//	discovery   Config.Join, and gossip              the autopilot calls what discovery lists
//	lifecycle   an operator changes the members      the autopilot forms the cluster, and adds,
//	                                                 promotes and replaces members. A node hands
//	                                                 over its vote when it closes, and starts over
//	                                                 when it is removed
//	spares      none: every node has the log         nodes beyond Config.StandbysMax have none,
//	                                                 and the leader knows their feature levels
//	suspension  never                                a leader grants nothing while another cluster
//	                                                 of the fleet might
//	reporter    ready means healthy                  a node stays ready, even without a quorum
//	durability  the state outlasts all processes     the same with a DataDir. Otherwise a node
//	                                                 refuses what the next cluster would not know
//
// A fleet's node can also choose its own ID, address and directory (fleet_defaults.go), and recover
// a lost cluster's state from its own log (fleet_recover.go). Which settings each mode accepts is
// in Config.invalidForFleet and Config.conflicts.

// A mode is a kind of membership. It exists before any part of the node does.
type mode interface {
	// refused is called once if the cluster refuses this node permanently. It does not block.
	refused(why error)
	// dispensable reports whether a member can be unreachable without a warning.
	dispensable(peer member.Ref) bool
	// createParts creates the node's membership manager, its bootstrap driver, and one of each
	// interface below. All other parts must exist.
	createParts()
}

func chooseMode(n *Node) mode {
	if n.cfg.Voters > 0 {
		return newFleetMode(n)
	}
	return fixedMode{n}
}

// discovery is the node's contact with other nodes, whether or not they are members.
type discovery interface {
	// serve handles a gossip stream or a fleet stream, and closes it.
	serve(conn *transport.Conn)
	// clocks returns the wall clocks that other nodes have reported this way, by ID.
	clocks() map[string]api.WallTime
	// rival returns a node of a second cluster that can grant the same locks, or nil.
	rival() *member.Rival
}

// A lifecycle is how nodes join and leave, and how their cluster ends.
type lifecycle interface {
	// start starts the mode's background goroutines, which end with Node.ctx.
	start()
	// lead is a leader.Dependent.
	lead(ctx context.Context, current *leader.Leader)
	// handOver implements HandOver, and recover implements Recover.
	handOver(ctx context.Context) error
	recover(admin.Recovery) (admin.RecoveryPlan, error)
}

// spares are the nodes that belong to the cluster without having its log.
type spares interface {
	// selfIsSpare reports whether this node is a spare.
	selfIsSpare() bool
	// selfIsConnected reports whether this node is healthy without a log.
	selfIsConnected() bool
	// finalize implements Finalize, and serveUpgrade runs it for another node.
	finalize(ctx context.Context, dryRun bool) (admin.Upgrade, error)
	serveUpgrade(context.Context, peers.Request) peers.Reply
	// behind names some spares that do not run this build's feature level yet, if this node leads.
	behind() string
}

// A suspension keeps a leader from granting and renewing.
type suspension interface {
	// active reports whether this node would be suspended if it led.
	active() bool
	// reason says why this node's leader is suspended, or returns "".
	reason() string
	// quietFor returns how much longer an earlier cluster's leases can be valid.
	quietFor() time.Duration
}

// A durability decides what the node accepts, given what its cluster can forget.
type durability interface {
	// forgets implements backend.Forgetter.
	forgets() string
	// needsState reports whether checkCommand or closeLostSlot will consult the state about c.
	needsState(c *api.Command) bool
	// checkCommand returns a refusal if a valid command begins something that might not be kept.
	checkCommand(c *api.Command) api.Result
	// checkBackup returns ErrRefused if a restore would bring something that might not be kept.
	checkBackup(old *fsm.State, o admin.Restore) error
	// closeLostSlot is schedule.CloseLost for an admitted command. It returns the respond to use.
	closeLostSlot(c *api.Command, respond pending.Func) pending.Func
}

// A reporter describes the node to operators and clients.
type reporter interface {
	// ready implements Ready, leaderChanges LeaderChanges, and checkDataDir CheckDataDir.
	ready() error
	leaderChanges() <-chan struct{}
	checkDataDir() error
	// waitReason explains why this node is not yet a member or has no leader. It returns "" if the
	// reason is unknown.
	waitReason() string
	// addStatus and addMetrics fill in the fields that only this mode has.
	addStatus(*admin.Status)
	addMetrics(*admin.Metrics)
}
