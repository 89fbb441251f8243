package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/placement"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// Config configures a node. The zero value is valid for every field that is not marked as required.
// Open reports all invalid fields in one error.
type Config struct {
	// ID identifies the node in its cluster for the lifetime of its data directory: 1 to 255
	// letters, digits, '.', '_' or '-'. Required. Open rejects a data directory that was created
	// with another ID.
	ID string

	// DataDir holds the node's log, snapshots and identity. Open creates it, readable only by its
	// owner, and rejects a directory that contains other files. The directory is locked, so two
	// processes cannot share it. A relative path is resolved once, in Open. Required, but see
	// SetDefaults.
	DataDir string

	// LogStore selects how DataDir stores the Raft log. The default is LogStoreWAL. Open rejects a
	// directory that was created with the other store, and changes nothing in it. Members can
	// differ, so migrate by replacing them one at a time. Voters requires the default.
	LogStore LogStore

	// Listen is the HOST:PORT of the node's only socket. Required. Port 0 picks a free port; if
	// Advertise names the port, it must not change across restarts.
	Listen string

	// Advertise is the HOST:PORT at which other nodes reach this one. It defaults to the listen
	// address, which then must not be a wildcard such as 0.0.0.0.
	Advertise string

	// Join lists the HOST:PORT of every member, and can include the node's own. The node
	// uses them to find its cluster, or the empty nodes to bootstrap one with, and learns of other
	// nodes by gossip. One member's address is enough to find a running cluster. But a node takes
	// part in a bootstrap only once every address has responded, and they lead to BootstrapExpect
	// nodes, counting its own. BootstrapAlone and AwaitBackup waive that.
	Join []string

	// Moved confirms that this node has moved and that the process at its old address has stopped
	// permanently. The node then proves its identity at its new address (Advertise), and the
	// cluster commits that address. Without Moved, a member at a different address is rejected,
	// because it might be running on a copy of a data directory.
	//
	// Setting Moved while the old process still runs can produce two leaders in one term. It
	// confirms whichever address the node has, so set it only for the one that an operator has
	// named. It is unnecessary if Advertise is a DNS name that now resolves to the new host.
	Moved bool

	// AutoFinalize finalizes an upgrade as soon as all members run the new version. Otherwise an
	// operator runs `lockd upgrade finalize`, and can roll back until then.
	AutoFinalize bool

	// BootstrapExpect is how many empty nodes bootstrap a new cluster together. It must be the same
	// on each, and more than half of the nodes that could bootstrap, or two clusters could form.
	// With 0 the node never bootstraps and waits to be added to an existing cluster. With 1 and
	// other nodes in Join, it bootstraps only after all of them have responded and none belongs to
	// a cluster or could bootstrap one. It can stay set once the node is a member, which never
	// bootstraps.
	BootstrapExpect int

	// BootstrapWait is how long empty nodes wait after their start before a new cluster grants its
	// first lock. They might replace nodes that have lost their disks, whose clients still hold
	// locks. The default is the default TTL, 10 s. Raise it for longer TTLs. Only a test should
	// shorten it, as to a millisecond. A member that restarts does not wait, and with AwaitBackup,
	// the restore has its own wait.
	//
	// With Voters, it does not apply to the first cluster of a directory with BootstrapAlone, or if
	// the nodes know that the previous cluster has left no holder behind. It does apply with
	// AwaitBackup. See Ephemeral too.
	BootstrapWait time.Duration

	// BootstrapAlone confirms that unreachable nodes in Join will not bootstrap this cluster, so
	// that a node with BootstrapExpect 1 can proceed without them. A node that responds can still
	// prevent the bootstrap. With Voters, it confirms that there is no other node, and replaces
	// Join and Discover.
	BootstrapAlone bool

	// AwaitBackup is for nodes that bootstrap a replacement for a lost cluster. The new cluster
	// grants nothing until a backup is restored, because the lost cluster's
	// clients may still be using their locks. Setting it on one bootstrap node is enough, but a
	// node that has met the lost cluster takes part only if it is set there. It requires
	// BootstrapExpect or Voters. A node that is already a member logs a warning.
	AwaitBackup bool

	// Voters, if not 0, makes the nodes manage their own membership, and is how many of them vote:
	// 1, 3, 5 or 7. All nodes must have the same. They form a cluster, add every node that they
	// find, replace dead members, and hand over their votes in Node.Close. Applications should use
	// package cluster/fleet, which builds on this.
	//
	// Join or Discover must then list every running node, unless BootstrapAlone is set.
	// BootstrapExpect is the minimum number of nodes to form a cluster, and defaults to 2 unless
	// the node is alone. There is no gossip. A node that is no longer a member stops with
	// ErrRetired.
	//
	// Experimental: it can change or be removed in a minor release.
	Voters int

	// StandbysMax is how many nodes besides the voters keep the log. The rest are spares, which
	// direct their gRPC clients to the members, relay HTTP reads, and serve nothing else. 0 means
	// that every node keeps the log, up to 64. It requires Voters, like the next four fields.
	//
	// Experimental: it can change or be removed in a minor release.
	StandbysMax int

	// Zone names the node's failure domain. Voters are spread over as many as possible.
	//
	// Experimental: it can change or be removed in a minor release.
	Zone string

	// Discover returns the HOST:PORT of every running node, including this one, instead of Join. It
	// is called about once a second, and must return when ctx ends.
	//
	// Experimental: it can change or be removed in a minor release.
	Discover func(ctx context.Context) ([]string, error)

	// LeaveOnClose makes Node.Close leave the cluster for good, as it always does with a default
	// DataDir. A node that is opened on the directory afterwards starts empty.
	//
	// The node waits for one that is staying to take its vote, until Close's deadline, or for 60 s
	// if there is none. If no node is staying, it waits for at most 20 s, and the last one ends the
	// cluster, with its stored values. If leaving fails, as it does without a quorum, the node
	// keeps its directory, and Close says why.
	//
	// Experimental: it can change or be removed in a minor release.
	LeaveOnClose bool

	// Ephemeral accepts that the cluster loses its state when all nodes leave, as they do with
	// LeaveOnClose or a default DataDir. Without it, such a node refuses what would not be kept:
	//
	//   - a TTL, a min hold or a hold without a session that is longer than both BootstrapWait and
	//     10 s, such as a manual hold or a Terraform lock;
	//   - a detached lock;
	//   - a stored value, unless its caller says that it may be lost;
	//   - a backup that has any of these, unless its restore says so.
	//
	// In any case, a job with a limit on attempts refuses a slot that began before the cluster did.
	//
	// Experimental: it can change or be removed in a minor release.
	Ephemeral bool

	// ClusterKey is the shared secret with which nodes authenticate each other on every connection:
	// at least 16 random bytes. Required unless the node listens on and advertises only loopback
	// addresses.
	ClusterKey []byte

	// Credentials enable TLS with nodes and clients; nil disables encryption. The caller retains
	// ownership. Either all nodes of a cluster have credentials or none does.
	Credentials *certs.Credentials

	// Logger receives state changes, not routine activity. If it is nil, only WaitHealthy and the
	// node's clients log, and only why they have to wait. Its handler is called in order on a
	// separate goroutine. If it blocks, lines are dropped and counted (lockd_log_dropped_total).
	// Close waits up to a second for the last lines. Without a Logger, warnings about fields that
	// have no effect go to slog.Default.
	Logger *slog.Logger

	// HeartbeatTimeout is how long a follower waits for the leader before starting an election, and
	// how long an election may take. A leader without contact with a quorum steps down after about
	// two, or three if round trips were already long. The default is 700 ms and the range 20 ms to
	// 1 min. It must be the same on all nodes.
	HeartbeatTimeout time.Duration

	// LeaderPriority, from 0 to 100, says where the leader should be: usually near the clients. The
	// voter with the highest priority leads, however distant, once it has run for 30 s and while it
	// is healthy. Among equals, leadership moves to a voter under which commits are clearly faster.
	// A priority counts only while the node votes, and does not make it a voter.
	LeaderPriority int

	// SnapshotBytes is the most bytes of log that are applied between snapshots. The default is
	// 64 MiB. A node also takes one after 16,384 entries, once they are twice as large as the last
	// snapshot.
	//
	// Experimental: it can change or be removed in a minor release.
	SnapshotBytes int64

	// SnapshotInterval is the longest time between snapshots while entries are being applied. It
	// must be at least 100 ms, or 0 to take snapshots only as the log grows.
	//
	// Experimental: it can change or be removed in a minor release.
	SnapshotInterval time.Duration

	// TrailingLogs is how many entries are kept behind a snapshot, so that a briefly disconnected
	// follower can catch up from the log. The default is 1,024 and the maximum 65,536. A
	// snapshot that is taken for the number of entries keeps at least 16,384.
	//
	// Experimental: it can change or be removed in a minor release.
	TrailingLogs uint64

	// Wiring connects the node to its server. Package cluster/server sets it.
	//
	// Experimental: it can change or be removed in a minor release.
	Wiring wiring.Extras

	defaults      defaults // what SetDefaults has chosen
	withoutLogger bool     // Logger was nil before withDefaults
}

// Format implements fmt.Formatter. It omits ClusterKey.
func (c Config) Format(s fmt.State, verb rune) {
	type withoutKey Config // and without this method
	c.ClusterKey = nil
	fmt.Fprintf(s, fmt.FormatString(s, verb), withoutKey(c))
}

// A LogStore is a way to store the Raft log.
type LogStore string

const (
	// LogStoreWAL is lockd's own write-ahead log, with one fsync per write.
	LogStoreWAL LogStore = "wal"
	// LogStoreBoltDB is hashicorp/raft-boltdb, with two. A full disk can stop the node.
	LogStoreBoltDB LogStore = "boltdb"
)

// Defaults and bounds of Config.
const (
	// heartbeatTimeoutDefault keeps a failover within 3.5 s, even with a second round. If only
	// the packets to the leader are lost, it takes longer; see docs/reference/time.md.
	heartbeatTimeoutDefault = 700 * time.Millisecond
	// heartbeatTimeoutMin is for loopback tests. Below it, scheduling delays on a busy host depose
	// leaders.
	heartbeatTimeoutMin = 20 * time.Millisecond
	// heartbeatTimeoutMax catches mistaken units.
	heartbeatTimeoutMax = time.Minute
	// snapshotBytesDefault bounds the log's size and how much of it a restart replays.
	snapshotBytesDefault = 64 << 20
	// snapshotIntervalMin catches mistaken units, which would cause endless snapshots.
	snapshotIntervalMin = 100 * time.Millisecond
	// trailingLogsDefault entries take at most 256 MiB, normally much less.
	trailingLogsDefault = 1024
	// trailingLogsMax keeps the log from growing by gigabytes.
	trailingLogsMax = 1 << 16
	// clusterKeySizeMin is the customary half of HMAC-SHA256's output size.
	clusterKeySizeMin = 16
	// bootstrapExpectMax is the largest practical cluster, since every write waits for a quorum.
	bootstrapExpectMax = 9
)

// A ConfigError lists all invalid fields of a Config.
type ConfigError struct{ Fields []FieldError }

// A FieldError describes one invalid field of a Config.
type FieldError struct {
	Field   string // the field's name
	Value   string // the formatted value; "" if Problem suffices
	Problem string
}

// Error names the field and its problem.
func (e *FieldError) Error() string {
	return strings.TrimSuffix(e.Field+" "+e.Value, " ") + ": " + e.Problem
}

// Error has a line for each field.
func (e *ConfigError) Error() string {
	wrong := make([]string, len(e.Fields))
	for i, f := range e.Fields {
		wrong[i] = f.Error()
	}
	return "cluster: bad configuration: " + strings.Join(wrong, "\n")
}

// Unwrap returns a *FieldError for each field, so that errors.As finds the first.
func (e *ConfigError) Unwrap() []error {
	wrong := make([]error, len(e.Fields))
	for i := range e.Fields {
		wrong[i] = &e.Fields[i]
	}
	return wrong
}

// Validate returns a *ConfigError that lists all invalid fields, or nil. Open calls it too.
func (c *Config) Validate() error {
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
	refuse(c.LogStore != "" && c.LogStore != LogStoreWAL && c.LogStore != LogStoreBoltDB, "LogStore",
		strconv.Quote(string(c.LogStore)), "must be %s or %s", LogStoreWAL, LogStoreBoltDB)
	refuse(c.Wiring.Port == nil && c.Listen == "", "Listen", "", "required")
	if c.Listen != "" {
		address("Listen", c.Listen, member.ValidAddress(c.Listen, member.Listenable))
	}
	if c.Advertise != "" {
		address("Advertise", c.Advertise, member.ValidAddress(c.Advertise, member.Dialable))
	} else {
		refuse(member.Unspecified(c.bound()), "Advertise", "", "required when listening on all addresses (%s)", c.bound())
	}
	for _, other := range setting.Trim(c.Join) {
		address("Join", other, member.ValidAddress(other, member.Dialable))
	}
	refuse(c.BootstrapExpect < 0 || c.BootstrapExpect > bootstrapExpectMax && c.Voters == 0, "BootstrapExpect",
		fmt.Sprint(c.BootstrapExpect), "not in 0..%d", bootstrapExpectMax)
	refuse(c.BootstrapWait < 0 || c.BootstrapWait > time.Duration(api.TTLMax), "BootstrapWait", c.BootstrapWait.String(),
		"must be between 0 and %v", time.Duration(api.TTLMax))
	wrong = append(wrong, c.conflicts()...)
	wrong = append(wrong, c.invalidForFleet()...)
	key := len(c.ClusterKey)
	refuse(key == 0 && !c.onLoopback(), "ClusterKey", "", "required for non-loopback addresses")
	refuse(key > 0 && key < clusterKeySizeMin, "ClusterKey", "", "%d bytes, at least %d are needed",
		key, clusterKeySizeMin)
	beat := c.HeartbeatTimeout
	every := c.SnapshotInterval
	refuse(beat != 0 && (beat < heartbeatTimeoutMin || beat > heartbeatTimeoutMax), "HeartbeatTimeout", beat.String(),
		"not in %v..%v", heartbeatTimeoutMin, heartbeatTimeoutMax)
	refuse(c.LeaderPriority < 0 || c.LeaderPriority > placement.PriorityMax, "LeaderPriority",
		fmt.Sprint(c.LeaderPriority), "not in 0..%d", placement.PriorityMax)
	refuse(c.SnapshotBytes < 0, "SnapshotBytes", fmt.Sprint(c.SnapshotBytes), "negative")
	refuse(every != 0 && every < snapshotIntervalMin, "SnapshotInterval", every.String(), "less than %v",
		snapshotIntervalMin)
	refuse(c.TrailingLogs > trailingLogsMax, "TrailingLogs", fmt.Sprint(c.TrailingLogs), "more than %d", trailingLogsMax)
	if len(wrong) == 0 {
		return nil
	}
	return &ConfigError{wrong}
}

func (c Config) withDefaults() Config {
	c.Logger, c.withoutLogger = logqueue.New(c.Logger), c.Logger == nil
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, heartbeatTimeoutDefault)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, snapshotBytesDefault)
	c.TrailingLogs = cmp.Or(c.TrailingLogs, trailingLogsDefault)
	c.LeaveOnClose = c.LeaveOnClose || c.hasDefaultDir()
	c.Moved = c.Moved || c.hasDefaultDir() // the node confirms that itself
	return c
}

func (c *Config) bootstrapWait() time.Duration { return cmp.Or(c.BootstrapWait, backend.DefaultTTL) }

// bound returns the node's listen address, or "" if Listen is missing.
func (c *Config) bound() string {
	if c.Wiring.Port != nil {
		return c.Wiring.Port.Addr().String()
	}
	return c.Listen
}

// advertised returns the address given to other nodes. bound is the port's actual address.
func (c *Config) advertised(bound net.Addr) string {
	if c.Advertise != "" {
		return c.Advertise
	}
	return bound.String()
}

// onLoopback reports whether the node is reachable only from this host, in which case the cluster
// key may be empty.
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

// No field of Config is ignored silently. If another field would override it, Validate fails. If
// that depends on the data directory, the node logs a warning instead, since it must be able to
// restart with the configuration of its first start.

// conflicts returns the fields that would have no effect because of other fields.
func (c *Config) conflicts() (wrong []FieldError) {
	refuse := func(bad bool, field, problem string) {
		if bad {
			wrong = append(wrong, FieldError{Field: field, Problem: problem})
		}
	}
	refuse(c.Voters == 0 && c.BootstrapAlone && c.BootstrapExpect != 1, "BootstrapAlone", "requires BootstrapExpect 1")
	refuse(c.AwaitBackup && c.Voters == 0 && c.BootstrapExpect == 0, "AwaitBackup",
		"has no effect on a node that does not bootstrap: set bootstrap-expect too")
	refuse(c.Voters > 0 && c.BootstrapAlone && !c.isAlone(), "BootstrapAlone",
		"cannot be used with Voters on a node that looks for others")
	refuse(c.Voters > 0 && c.LogStore == LogStoreBoltDB, "LogStore", "cannot be used with Voters")
	refuse(c.Voters == 0 && c.StandbysMax != 0, "StandbysMax", "requires Voters")
	refuse(c.Voters == 0 && c.LeaveOnClose, "LeaveOnClose", "requires Voters")
	refuse(c.Ephemeral && !c.LeaveOnClose && !c.hasDefaultDir(), "Ephemeral",
		"has no effect on a node that keeps its DataDir")
	refuse(c.Voters == 0 && c.Zone != "", "Zone", "requires Voters")
	refuse(c.Voters == 0 && c.Discover != nil, "Discover", "requires Voters")
	refuse(c.Discover != nil && len(c.Join) > 0, "Discover", "cannot be used with Join")
	if c.Wiring.Port != nil {
		refuse(c.Credentials != nil && c.Credentials != c.Wiring.Port.Credentials(), "Credentials",
			"the Port does not use them: pass them to transport.Listen, in transport.Options")
		refuse(c.Listen != "" && !canBind(c.Listen, c.bound()), "Listen",
			"the Port listens on "+c.bound()+": set only one of the two")
	}
	return wrong
}

// canBind reports whether listening on an address can result in the address bound. It does not
// resolve names.
func canBind(listen, bound string) bool {
	host, port, _ := net.SplitHostPort(listen) // Validate reports the error
	boundHost, boundPort, _ := net.SplitHostPort(bound)
	ip, boundIP := net.ParseIP(host), net.ParseIP(boundHost)
	switch {
	case port != "0" && port != boundPort:
		return false
	case host == "" || ip.IsUnspecified():
		return boundIP.IsUnspecified()
	case ip == nil:
		return !boundIP.IsUnspecified()
	}
	return ip.Equal(boundIP)
}

// warnOfDirectory reports the fields that have no effect with this data directory.
func (n *Node) warnOfDirectory() {
	isMember := n.identity.ClusterID().Known()
	if n.cfg.AwaitBackup && isMember {
		steps := docs.At + "docs/operate/runbook.md#recover-from-quorum-loss"
		if n.cfg.Voters > 0 {
			steps = docs.At + "docs/guide/fleet-backup.md"
		}
		n.warn("await-backup has no effect, because this node is already a member: remove the setting. " +
			"To replace a lost cluster, save this node's data first: see " + steps)
	}
	if n.cfg.Moved && !isMember && n.cfg.Voters == 0 {
		n.warn("moved has no effect, because the data directory belongs to no cluster: " +
			"use the member's directory, or remove the setting")
	}
}
