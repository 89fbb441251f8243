package membership

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/links/probe"
	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
)

// Options connect a Manager to its node.
type Options struct {
	ID               string
	Address          string   // advertised to other nodes
	Join             []string // this and the next two are as in cluster.Config
	Moved            bool
	HeartbeatTimeout time.Duration

	*member.Table
	Identity    *datadir.Identity
	Peers       *peers.Peers
	Machine     *machine.Machine
	Transport   *raftpatch.Transport
	StreamWatch *StreamWatch
	Prober      *probe.Prober
	Leadership  *leader.Leadership
	Server      *forward.Server // on the leader, knows which nodes are alive
	Link        *forward.Link   // on a follower, has the liveness that the leader reported

	Hints func() []string // addresses learned by gossip or the autopilot
	// Barrier commits an entry and waits until this node has applied it. After it succeeds, every
	// earlier configuration change is committed and in the Table.
	Barrier   func(context.Context) error
	Now       func() time.Duration // monotonic
	Silence   func() time.Duration // see raftpatch.Transport.Silence
	HoldsBack func() bool          // see raftpatch.Transport.HoldsBack
	Fail      func(error)          // stops the node permanently; does not block
	Logger    *slog.Logger
}

// A Manager changes the membership on behalf of one node. It is safe for concurrent use.
type Manager struct {
	Options
	Lock ChangeLock // used while this node leads

	ctx         context.Context            // the node's
	campaignEnd atomic.Int64               // a value of Now; see ConfirmLeaderDown
	lastPoll    atomic.Pointer[memberPoll] // see quorumLoss
	mismatch    atomic.Pointer[string]     // non-nil while this node's address differs from the cluster configuration
	leaving     atomic.Bool                // see DeferExit
	joined      atomic.Bool                // see wasMember
	transfers   atomic.Int64               // requests to which Raft has yet to respond

	// raftBusy is a semaphore, held until Raft has responded to a transfer or a configuration
	// change. Raft refuses a change during a transfer, but not the reverse. The Table shows a
	// demotion only after its fsync, so the transfer could choose the node that is being demoted.
	raftBusy chan struct{}
}

// New returns a Manager for a node that runs until ctx is canceled.
func New(ctx context.Context, o Options) *Manager {
	return &Manager{Options: o, ctx: ctx, raftBusy: make(chan struct{}, 1)}
}

// Self identifies this node and its data directory.
func (m *Manager) Self() member.Ref { return m.Identity.Record().Ref }

// OnlyVoter reports whether no other node is a voter.
func (m *Manager) OnlyVoter() bool {
	return !slices.ContainsFunc(m.Voters(), func(v member.Member) bool { return v.ID != m.ID })
}

// Nodes returns the members, with their liveness as the leader last reported it.
func (m *Manager) Nodes() (all planner.Nodes) {
	current := m.Leadership.Current()
	alive := m.Link.Alive()
	if current.Proposer != nil {
		alive = m.Server.Alive()
	}
	for _, n := range m.Members() {
		all = append(all, planner.Node{
			Ref: n.Ref, Address: n.Address, Voter: n.Voter, Leader: n.ID == current.ID,
			Alive: n.ID == m.ID || n.ID == current.ID || slices.Contains(alive, n.ID),
		})
	}
	return all
}

// Bootstrap creates a cluster with this node as its only member, and campaigns. It is idempotent.
func (m *Manager) Bootstrap() error {
	at := member.ServerAddress{Ref: m.Self(), Address: m.Address}
	self := raft.Server{Suffrage: raft.Voter, ID: at.Server(), Address: at.Raft()}
	err := m.Raft().BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil
	}
	if err == nil {
		m.CampaignIfAlone()
	}
	return err
}

// CampaignIfAlone starts an election if this node is the only member, and so has no leader to wait
// for. If Raft does not accept the request, it campaigns after its timeout.
func (m *Manager) CampaignIfAlone() {
	members := m.Members()
	alone := len(members) == 1 && members[0].Ref == m.Self() && members[0].Voter
	if alone && m.Raft().State() == raft.Follower { // the request would depose a leader
		m.Transport.Campaign()
	}
}

// NoLeaderReason explains why this node has no leader, or returns "" if it knows no reason.
func (m *Manager) NoLeaderReason() string {
	if why := m.mismatch.Load(); why != nil && m.Leadership.Current().ID == "" {
		return "this node " + *why
	}
	return m.quorumLoss()
}
