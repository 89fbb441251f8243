package cluster

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/links/probe"
	"github.com/lockd-io/lockd/cluster/internal/links/raftpatch"
	"github.com/lockd-io/lockd/cluster/internal/membership"
	"github.com/lockd-io/lockd/cluster/internal/membership/bootstrap"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/cluster/internal/replication/clock"
	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/abspath"
	"github.com/lockd-io/lockd/internal/logging/outage"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving"
)

// A Node is one cluster member, running in this process. lockapi.New(node.Backend(), ...) returns
// an in-process client. Only Open creates a valid Node. All methods are safe for concurrent use.
type Node struct {
	cfg       Config
	hooks     testHooks
	address   string // as advertised to other nodes
	startedAt time.Time
	unslewed  func() time.Duration // the clock from which a leader counts machine time
	mode      mode                 // fixed members, or a fleet

	// The parts, in the order in which open creates them.
	port          *transport.Port
	dir           defaultDir
	identity      *datadir.Identity
	storage       *storage.Storage
	pending       *forward.PendingCommands
	subs          *machine.Subscriptions
	machine       *machine.Machine
	leadership    *leader.Leadership
	streamWatch   *membership.StreamWatch
	sightings     *bootstrap.Sightings
	peers         *peers.Peers
	raftTransport *raftpatch.Transport
	raft          *raft.Raft
	server        *forward.Server
	link          *forward.Link
	prober        *probe.Prober
	members       *membership.Manager
	driver        *bootstrap.Driver
	discovery     discovery // this and the next five depend on the mode; see membership.go
	lifecycle     lifecycle
	spares        spares
	suspension    suspension
	durability    durability
	reporter      reporter
	listener      net.Listener

	closers                []func() error // in the order of opening
	table                  member.Table   // also has raft, for the parts that precede it
	leadershipChanges      chan bool      // from Raft: true on gaining leadership, false on losing it
	deadlines              requestDeadlines
	probedLeader           atomic.Pointer[member.ServerAddress] // see followProbes
	reading                atomic.Pointer[clock.Reading]        // see recordReading
	logReads, stateReads   reads                                // through the log; from confirmed local state
	caughtUp               atomic.Pointer[leader.Leader]        // the leader this node has caught up with
	firstCaughtUp          chan struct{}                        // closed once caughtUp is set
	stopping               atomic.Bool                          // see Close
	leaving                atomic.Bool                          // see HandOver
	diskLow, diskFull      atomic.Bool                          // readable while the disk hangs
	confirmations          confirmations
	incarnation            incarnation
	retention              retention
	counters               counters
	writes, commits        latencies                       // of log writes; of this node's proposals
	longWrites, longPauses latencies                       // those that exceeded the heartbeat timeout
	commitWaitStart        atomic.Pointer[commitWaitStart] // see commitWait
	starved                atomic.Pointer[starvation]      // see starvedFor
	unconnected            atomic.Bool                     // see awaitStream
	formed                 atomic.Bool                     // see forming
	waiters                pending.Waiters
	outages                outage.Reporter
	restoreFailure         atomic.Pointer[error] // see restoreRetired

	ctx         context.Context // ends when the node stops or fails
	cancel      context.CancelFunc
	opened      chan struct{} // closed when Open returns
	raftStopped chan struct{} // closed when Raft has shut down
	background  sync.WaitGroup
	watcher     sync.WaitGroup

	failure      atomic.Pointer[error] // why the node failed
	done         chan struct{}
	handOverOnce sync.Once
	shutDownOnce sync.Once
	closeOnce    sync.Once
	leaveErr     error // set under closeOnce
	abortOnce    sync.Once
	abortErr     error // set under abortOnce
}

// Open starts a node. In the background, the node rejoins the cluster that its data directory
// belongs to, or bootstraps or joins one according to cfg. Commands block until the node is healthy
// (see WaitHealthy). On error, nothing is left open.
func Open(cfg Config) (*Node, error) { return openNode(cfg, testHooks{}) }

// Backend returns the node as a backend, for lockapi.New. Closing it is [Node.Abort].
func (n *Node) Backend() backend.Backend { return session.WithClock(n.internal(), n.cfg.Wiring.Clock) }

// Admin returns the node's status, metrics and operator actions. Package admin is not stable.
func (n *Node) Admin() admin.Node { return n.internal() }

// Serving returns what package cluster/server needs to serve the node's clients.
//
// Experimental: it can change or be removed in a minor release.
func (n *Node) Serving() serving.Node { return n.internal() }

// An internalNode has the methods that are not part of the stable API.
type internalNode struct{ *Node }

func (n *Node) internal() internalNode { return internalNode{n} }

// testHooks let tests inject faults into a node. The zero value changes nothing.
type testHooks struct {
	// refuseStream selects incoming streams to close.
	refuseStream func(kind transport.Kind, peer string) bool
	// wrapFSM wraps the state machine that is passed to Raft.
	wrapFSM func(raft.FSM) raft.FSM
	// onLogWrite is called synchronously after each log write.
	onLogWrite func()
	// alterReport overrides what the node has measured about its placement.
	alterReport func(*placement.LatencyReport)
	// knows is the highest feature level that the node advertises. 0 is api.LevelLatest.
	knows api.Level
	// wallClock replaces the host's clock, for the token floor and for jobs.
	wallClock func() api.WallTime
	// digestEvery is the machine time between state digests. 0 is the default.
	digestEvery time.Duration
	// verifySnapshot replaces the restore of each new snapshot.
	verifySnapshot func(io.Reader) error
	// inboxBytes limits the leader's inbox. 0 is the default.
	inboxBytes int
}

func openNode(cfg Config, hooks testHooks) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := abspath.Resolve(&cfg.DataDir); err != nil {
		return nil, &ConfigError{[]FieldError{{Field: "DataDir", Problem: err.Error()}}}
	}
	cfg.Join = setting.Trim(cfg.Join)
	cfg = cfg.withDefaults()
	n := &Node{
		cfg: cfg, hooks: hooks, startedAt: time.Now(), unslewed: cfg.Wiring.LeaderClock(), port: cfg.Wiring.Port,
		leadershipChanges: make(chan bool), opened: make(chan struct{}), raftStopped: make(chan struct{}),
		done: make(chan struct{}), firstCaughtUp: make(chan struct{}), incarnation: newIncarnation(cfg.ID),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.mode = chooseMode(n)
	err := n.open()
	// The storage may have failed already. Raft does not say why a restore has failed.
	if failure := n.Err(); failure != nil {
		err = failure
	}
	if err != nil {
		n.cancel()
		n.shutDownOnce.Do(func() { close(n.done) })
		close(n.opened)
		err = n.failedToOpen(err) // first, because it decides what release does
		return nil, errors.Join(err, n.release())
	}
	n.warnOfDirectory()
	n.start()
	close(n.opened)
	return n, nil
}

// now returns the monotonic time since the node was opened.
func (n *Node) now() time.Duration { return time.Since(n.startedAt) }

// Capabilities returns what a cluster guarantees. A node with Config.Voters and BootstrapAlone
// shares its locks with no other node, so they survive only the end of a client, and a copy of its
// process has locks of its own.
func (n *Node) Capabilities() capability.Set {
	return n.cfg.fleetSettings().Limit(capability.Set{
		Backend: "cluster", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true,
		MinHold: true, Deadlocks: true,
		Conversions: true, Choice: true, Resizing: true, Values: true, Jobs: true, Events: true,
		Recalls: true, Detach: true, Tokens: capability.TokensInSequence,
	})
}

// Forgets implements backend.Forgetter.
func (n internalNode) Forgets() string { return n.durability.forgets() }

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
