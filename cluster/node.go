package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/links/rafttransport"
	"github.com/lockd-io/lockd/cluster/internal/membership"
	"github.com/lockd-io/lockd/cluster/internal/membership/bootstrap"
	"github.com/lockd-io/lockd/cluster/internal/membership/gossip"
	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/pending"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport"
)

// A Node is one member of a cluster, in this process. It implements backend.Backend, so
// lockapi.New(node, lockapi.Options{}) is a client without a network in between. All methods
// may be called by several goroutines at once.
type Node struct {
	cfg           Config
	hooks         testHooks
	address       string // as advertised to other nodes
	startedAt     time.Time
	identity      *datadir.Identity
	storage       *storage.Storage
	port          *transport.Port
	closers       []func() error // of what was opened, in that order
	peers         *peers.Peers
	raftTransport *rafttransport.Transport
	raft          *raft.Raft
	started       atomic.Pointer[raft.Raft] // same as raft; for callbacks that raft makes while it starts
	members       *membership.Manager
	driver        *bootstrap.Driver
	gossip        *gossip.Gossip // nil if gossip is off
	listener      net.Listener

	pending              *forward.PendingCommands
	subs                 *machine.Subscriptions
	machine              *machine.Machine
	leadership           *leader.Leadership
	leadershipChanges    chan bool // from raft: true when this node becomes leader, false when it stops being leader
	server               *forward.Server
	link                 *forward.Link
	arrivals             arrivals
	heard                atomic.Pointer[leader.Reading] // see hearTime
	logReads, stateReads reads                          // through the log; by this node as a confirmed leader
	caughtUp             atomic.Pointer[leader.Leader]  // the leader with which this node has caught up
	stopping             atomic.Bool                    // see Stop
	counters             counters
	writes               writeTimes  // see avoidSlowLeader
	formed               atomic.Bool // see forming
	waiters              pending.Waiters

	ctx         context.Context // ends with Close, or when the node fails
	cancel      context.CancelFunc
	opened      chan struct{} // closed when Open returns
	raftStopped chan struct{} // closed when raft has shut down
	background  sync.WaitGroup
	watcher     sync.WaitGroup

	failure      atomic.Pointer[error] // why the node has failed
	done         chan struct{}
	shutDownOnce sync.Once
	closeOnce    sync.Once
	closeErr     error
}

// Open starts a node. In the background it joins the cluster that its data directory belongs
// to, or else forms or finds one as cfg says. WaitReady waits until it serves; until then,
// commands wait. On an error nothing is left open.
func Open(cfg Config) (*Node, error) { return openNode(cfg, testHooks{}) }

// testHooks let tests inject faults into a node. The zero value changes nothing.
type testHooks struct {
	// refuseStream closes the streams of other nodes for which it returns true.
	refuseStream func(kind transport.Kind, peer string) bool
	// writeTimeout replaces the disk's write timeout, which short heartbeat timeouts
	// would make too short for a busy disk.
	writeTimeout time.Duration
	// oldAddressTimeout is how long the old address of a member that has moved has to answer. 0 is the normal time.
	oldAddressTimeout time.Duration
	// wrapFSM returns the state machine that raft gets in place of the node's own.
	wrapFSM func(raft.FSM) raft.FSM
	// onLogWrite is called after each write to the log, and delays it.
	onLogWrite func()
	// measuredWrite replaces the time that a write to the log takes at present: see writeTime.
	measuredWrite func() time.Duration
	// knows is the highest feature level that the node tells others; 0 is fsm.LevelLatest.
	knows fsm.Level
	// digestEvery is the machine time between two digests of the state. 0 is the normal one.
	digestEvery time.Duration
	// inboxBytes limits the leader's inbox. 0 is the normal limit.
	inboxBytes int
}

func openNode(cfg Config, hooks testHooks) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	n := &Node{
		cfg: cfg, hooks: hooks, startedAt: time.Now(), port: cfg.Port,
		leadershipChanges: make(chan bool), opened: make(chan struct{}), raftStopped: make(chan struct{}), done: make(chan struct{}),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	err := n.open()
	if err == nil {
		err = n.Err() // the storage may have failed already
	}
	if err != nil {
		n.cancel()
		n.shutDownOnce.Do(func() { close(n.done) })
		close(n.opened)
		return nil, errors.Join(failure.Advise(err), n.release())
	}
	n.start()
	close(n.opened)
	return n, nil
}

// takeSnapshots asks raft for a snapshot whenever the machine has applied enough bytes.
// Snapshots by time are taken by raft itself.
func (n *Node) takeSnapshots(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.machine.SnapshotDue:
		}
		if err := n.raft.Snapshot().Error(); err != nil && ctx.Err() == nil {
			n.cfg.Logger.Warn("no snapshot taken", "error", err)
		}
	}
}

// now is the monotonic time since the node was opened.
func (n *Node) now() time.Duration { return time.Since(n.startedAt) }

// Capabilities implements backend.Backend.
func (n *Node) Capabilities() backend.Capabilities {
	return backend.Capabilities{
		Backend: "cluster", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true, MinHold: true, Deadlocks: true,
		Conversions: true, Choice: true, Resizing: true, Values: true, Events: true,
		Survives: backend.SurvivesMinority,
	}
}
