package cluster

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/certs"
)

// Config configures a node. Fields marked as required have no default; for every
// other field the zero value works. Open reports all mistakes in one error.
type Config struct {
	// ID names the node in its cluster for as long as its data directory exists:
	// 1..255 letters, digits, '.', '_' or '-'. Required. A data directory that was
	// created under another id is refused.
	ID string

	// DataDir holds the log, the snapshots and the identity of the node. Open creates it,
	// readable by its owner only, and refuses a directory with other files in it. It is
	// locked: two processes cannot share it. Required.
	DataDir string

	// Listen is the HOST:PORT to listen on. Required unless Port is given.
	// Port 0 takes any free port; if Advertise names the port, it must be the same at the
	// next start. Gossip listens on the next higher port, in TCP and UDP: see NoGossip.
	Listen string

	// Advertise is the HOST:PORT under which the other nodes reach this one.
	// "" is the address that is listened on, which then must not be
	// unspecified (such as 0.0.0.0).
	Advertise string

	// Join are the HOST:PORTs of other nodes, or of their gossip. Through them the node
	// finds its cluster, or the empty nodes to form one with. One that answers is enough;
	// the node's own address may be among them. Once the node is a member, it uses them
	// only to find other nodes again.
	Join []string

	// Moved confirms that this node has moved: the process at the address that the
	// cluster has for it is gone for good. The node then proves its identity at its new
	// address (Advertise) and has it committed. Without Moved, a member at another address
	// is refused, because it may run on a copy of a data directory. If Moved is set although
	// the old process still runs, there can be two leaders in one term. It has no effect on
	// a node that has not moved. If Advertise has a DNS name that is pointed to the new
	// machine, Moved is not needed.
	Moved bool

	// AutoFinalize ends the upgrade of the cluster as soon as all members run the new version:
	// see Node.Finalize. Without it an operator does, and can go back to the old version before.
	AutoFinalize bool

	// NoGossip turns gossip off. The node then knows only the addresses of Join, those
	// that the nodes there tell it, and those of the members. Gossip only helps to find
	// nodes; it makes nobody a member.
	NoGossip bool

	// BootstrapExpect is how many empty nodes form a new cluster together. It must be
	// the same on each of them, and more than half of the nodes that could form a cluster,
	// or else there could be two clusters. 0 never forms one: the node waits to be added to
	// an existing cluster. A node with 1, and with other nodes in Join, founds a cluster only
	// after all of them have answered and none is in a cluster or could found one. Ignored
	// once the node is a member.
	BootstrapExpect int

	// BootstrapAlone confirms that nodes in Join that do not answer will not found this
	// cluster either: with BootstrapExpect 1 the node founds it without them. A node that
	// does answer can still prevent it.
	BootstrapAlone bool

	// AwaitBackup is for nodes that form a cluster in place of a lost one: it grants nothing before its backup was restored (Node.RestoreSnapshot),
	// since clients of the lost one may still work under their locks. One founding node that has it is enough. Ignored once the node is a member.
	AwaitBackup bool

	// Guard is for nodes that form a cluster which is mirrored (package lockapi/redis/mirror): its Options.Guard. Without it, clients could get guarded
	// names before the first mirror runs, though a client of Redis has them. Ignored once the node is a member.
	Guard []string

	// ReplaceDeadAfter has the leader replace a voter that has been dead for this long, if there is a spare: a living member without a vote.
	// Without one, it removes the dead voter if the number of voters is even, since one less survives as many failures.
	// 0 never does. At least ten heartbeat timeouts, and longer than a restart takes. It should be the same on all nodes.
	ReplaceDeadAfter time.Duration

	// ClusterKey is the secret that all nodes of the cluster share, and prove to each
	// other on every connection: at least 16 random bytes. Required unless the node
	// listens on and advertises loopback addresses only.
	ClusterKey []byte

	// Credentials are the node's certificate, for TLS with nodes and clients. They belong to the
	// caller. nil: nothing is encrypted. The nodes of a cluster all have them, or none has. A Port
	// that is given has its own; then these are not used.
	Credentials *certs.Credentials

	// Port accepts the connections of other nodes. nil: the node opens its own on Listen
	// and closes it when it closes. A Port that is given belongs to the caller, and must
	// stay open as long as the node.
	Port *transport.Port

	// Logger receives changes of state, not every activity. nil is silent. Its handler is called on
	// another goroutine, in order, and may block: then lines are dropped and counted
	// (Metrics.LogDropped). Close waits for the last lines, for a second at most.
	Logger *slog.Logger

	// Policy, if not nil, returns the hash of the active access policy and the error of its last
	// reload. The node only reports them, in Status and Health.
	Policy func() (hash string, reloadErr error)

	// HeartbeatTimeout is how long a follower waits for the leader before it starts an
	// election, how long an election may take, and how long a leader continues without
	// contact to a majority. 0 is 700 ms; 20 ms to 1 min. It must be the same on all nodes.
	HeartbeatTimeout time.Duration

	// SnapshotBytes is how many bytes of log are applied between snapshots.
	// 0 is 64 MiB.
	SnapshotBytes int64

	// SnapshotInterval takes a snapshot at least this often if entries were applied.
	// 0 takes snapshots by size only; otherwise at least 100 ms.
	SnapshotInterval time.Duration

	// TrailingLogs is how many entries are kept behind a snapshot, so that a follower that
	// was away for a moment can continue without a snapshot.
	// 0 is 1,024; at most 65,536.
	TrailingLogs uint64

	// Journal is called after each entry and each restored snapshot, with the index and the
	// hash of all outcomes up to there. At the same index the hash is the same on all nodes
	// and after restarts, or they have diverged. It is called in order, delays the next
	// entry, and must not call the node. It must not wait either: a leader would lead, and serve
	// nobody.
	Journal func(fsm.Check)
}

// Defaults and bounds of Config.
const (
	// heartbeatTimeoutDefault makes a fail-over take at most 2.5 s, even after
	// one split vote.
	heartbeatTimeoutDefault = 700 * time.Millisecond
	// heartbeatTimeoutMin is for tests on loopback: with less, a busy machine's
	// scheduling delays depose leaders.
	heartbeatTimeoutMin = 20 * time.Millisecond
	// heartbeatTimeoutMax catches mistaken units.
	heartbeatTimeoutMax = time.Minute
	// snapshotBytesDefault bounds how much log a restart replays, and the log's size.
	snapshotBytesDefault = 64 << 20
	// snapshotIntervalMin catches mistaken units, which would cause endless snapshots.
	snapshotIntervalMin = 100 * time.Millisecond
	// trailingLogsDefault entries take at most 256 MiB, normally much less.
	trailingLogsDefault = 1024
	// trailingLogsMax: with more, the log grows by gigabytes.
	trailingLogsMax = 1 << 16
	// replaceDeadMin heartbeat timeouts are more than a few elections take.
	replaceDeadMin = 10
	// clusterKeySizeMin is half the output of HMAC-SHA256, as is usual.
	clusterKeySizeMin = 16
	// bootstrapExpectMax is the largest sensible cluster: every write waits for a
	// majority.
	bootstrapExpectMax = 9
)

// A ConfigError lists all mistakes in a Config.
type ConfigError struct{ Fields []FieldError }

// A FieldError is a mistake in one field of Config.
type FieldError struct {
	Field   string // its name
	Value   string // formatted; "" if Problem says enough
	Problem string
}

func (e FieldError) Error() string {
	return strings.TrimSuffix(e.Field+" "+e.Value, " ") + ": " + e.Problem
}

func (e *ConfigError) Error() string {
	wrong := make([]string, len(e.Fields))
	for i, f := range e.Fields {
		wrong[i] = f.Error()
	}
	return "cluster: bad configuration: " + strings.Join(wrong, "\n")
}

// validate returns a *ConfigError with all mistakes in c, or nil.
func (c *Config) validate() error {
	var wrong []FieldError
	refuse := func(bad bool, field, value, format string, args ...any) {
		if bad {
			wrong = append(wrong, FieldError{field, value, fmt.Sprintf(format, args...)})
		}
	}
	address := func(field, value string, err error) { refuse(err != nil, field, strconv.Quote(value), "%v", err) }

	err := member.ValidID(c.ID)
	refuse(err != nil, "ID", "", "%v", err)
	refuse(c.DataDir == "", "DataDir", "", "required")
	refuse(c.Port == nil && c.Listen == "", "Listen", "", "required without a Port")
	if c.Listen != "" {
		address("Listen", c.Listen, member.ValidAddress(c.Listen, member.Listenable))
	}
	if c.Advertise != "" {
		address("Advertise", c.Advertise, member.ValidAddress(c.Advertise, member.Dialable))
	} else {
		refuse(member.Unspecified(c.bound()), "Advertise", "", "required when listening on all addresses (%s)", c.bound())
	}
	for _, other := range c.Join {
		address("Join", other, member.ValidAddress(other, member.Dialable))
	}
	refuse(c.BootstrapExpect < 0 || c.BootstrapExpect > bootstrapExpectMax, "BootstrapExpect", fmt.Sprint(c.BootstrapExpect), "not in 0..%d", bootstrapExpectMax)
	refuse(c.BootstrapAlone && c.BootstrapExpect != 1, "BootstrapAlone", "", "only with BootstrapExpect 1, which founds a cluster of one node")
	for _, prefix := range c.Guard {
		refuse(!fsm.ValidName(prefix), "Guard", strconv.Quote(prefix), "must be the beginning of names (%s)", fsm.LimitName)
	}
	key := len(c.ClusterKey)
	refuse(key == 0 && !c.onLoopback(), "ClusterKey", "", "required off loopback")
	refuse(key > 0 && key < clusterKeySizeMin, "ClusterKey", "", "%d bytes, at least %d are needed", key, clusterKeySizeMin)
	beat, dead, every := c.HeartbeatTimeout, c.ReplaceDeadAfter, c.SnapshotInterval
	refuse(beat != 0 && (beat < heartbeatTimeoutMin || beat > heartbeatTimeoutMax), "HeartbeatTimeout", beat.String(), "not in %v..%v", heartbeatTimeoutMin, heartbeatTimeoutMax)
	refuse(dead != 0 && dead < replaceDeadMin*cmp.Or(beat, heartbeatTimeoutDefault), "ReplaceDeadAfter", dead.String(), "less than %d heartbeat timeouts", replaceDeadMin)
	refuse(c.SnapshotBytes < 0, "SnapshotBytes", fmt.Sprint(c.SnapshotBytes), "negative")
	refuse(every != 0 && every < snapshotIntervalMin, "SnapshotInterval", every.String(), "less than %v", snapshotIntervalMin)
	refuse(c.TrailingLogs > trailingLogsMax, "TrailingLogs", fmt.Sprint(c.TrailingLogs), "more than %d", trailingLogsMax)
	if len(wrong) == 0 {
		return nil
	}
	return &ConfigError{wrong}
}

func (c Config) withDefaults() Config {
	c.Logger = logqueue.New(c.Logger)
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, heartbeatTimeoutDefault)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, snapshotBytesDefault)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, trailingLogsDefault)
	if c.Journal == nil {
		c.Journal = func(fsm.Check) {}
	}
	return c
}

// bound is the address that the node listens on, or will; "" if Listen is missing.
func (c *Config) bound() string {
	if c.Port != nil {
		return c.Port.Addr().String()
	}
	return c.Listen
}

// advertised is the address that other nodes get. bound is the port's own address.
func (c *Config) advertised(bound net.Addr) string {
	if c.Advertise != "" {
		return c.Advertise
	}
	return bound.String()
}

// onLoopback tells whether the node can be reached from this machine only. Only then may the
// cluster key be empty.
func (c *Config) onLoopback() bool {
	for _, address := range []string{c.bound(), c.Advertise} {
		if address == "" {
			continue
		}
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			continue // reported as a bad address
		}
		if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return false
		}
	}
	return true
}
