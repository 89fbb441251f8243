package storage

import (
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

const (
	// appendEntriesMax limits the entries per message. An entry is at most 256 KiB, so a follower
	// writes at most 4 MiB before it responds to the next heartbeat.
	appendEntriesMax = 16
	// snapshotCheckNever keeps Raft from taking snapshots on its own schedule. The check cannot be
	// disabled, only made rare.
	snapshotCheckNever = 1000 * time.Hour
	// electionNever does the same for elections.
	electionNever = 1_000_000 * time.Hour
)

// RaftOptions are the Raft settings that a node can choose.
type RaftOptions struct {
	Self raft.ServerID
	// HeartbeatTimeout is used for Raft's heartbeat, election and lease timeouts.
	HeartbeatTimeout time.Duration
	// NoElections keeps the node from campaigning until EnableElections, even as the only voter.
	NoElections bool
	// TrailingLogs is the number of entries retained before a snapshot.
	TrailingLogs uint64
	// SnapshotInterval is the maximum time between snapshots. Zero means only on request.
	SnapshotInterval time.Duration
	// Notify receives true when this node gains leadership, and false when it loses it. A dedicated
	// goroutine must receive from it, because Raft's main loop blocks on the send.
	Notify chan<- bool
	// OnWrite is called with the duration of each log write, including the fsync. It may be nil.
	OnWrite func(time.Duration)
	// OnAppend is called by Raft's main loop before each log write, with the index of its last
	// entry. It may be nil, and must not block.
	OnAppend func(last uint64)
	Logger   *slog.Logger
	// Dispensable, if not nil, reports whether a peer can be unreachable without a warning.
	Dispensable func(member.Ref) bool
}

// config returns the Raft configuration.
func (o *RaftOptions) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = o.Self
	c.NotifyCh = o.Notify
	c.Logger = hashilog.NewForRaft(o.Logger, o.Dispensable)

	// All three timeouts are equal. Heartbeats queue behind a follower's fsync (see
	// raftpatch.Transport), so a lease shorter than the election timeout would depose leaders
	// that their followers still accept.
	c.HeartbeatTimeout = o.HeartbeatTimeout
	c.ElectionTimeout = o.HeartbeatTimeout
	c.LeaderLeaseTimeout = o.HeartbeatTimeout
	if o.NoElections {
		c.HeartbeatTimeout, c.ElectionTimeout = electionNever, electionNever
	}

	c.MaxAppendEntries = appendEntriesMax
	c.TrailingLogs = o.TrailingLogs
	c.ShutdownOnRemove = true
	c.PreVoteDisabled = false
	c.BatchApplyCh = false // with batching, a refused entry's outcome would be unknown
	c.NoLegacyTelemetry = true

	// Package machine tracks the log's size and requests snapshots accordingly. Periodic snapshots
	// are left to Raft, which checks after one to two intervals.
	c.SnapshotThreshold = math.MaxUint64
	c.SnapshotInterval = snapshotCheckNever
	if o.SnapshotInterval > 0 {
		c.SnapshotThreshold = 1
		c.SnapshotInterval = o.SnapshotInterval / 2
	}
	return c
}

// reload changes settings while Raft runs. ReloadConfig sets all of them, so concurrent changes
// could undo each other; every change must go through here.
func (s *Storage) reload(change func(*raft.ReloadableConfig)) error {
	r := s.started.Load()
	if r == nil {
		return nil
	}
	s.reloads.Lock()
	defer s.reloads.Unlock()
	c := r.ReloadableConfig()
	change(&c)
	longer := c // Raft's main loop notices a change only if the heartbeat timeout shrinks
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	return errors.Join(r.ReloadConfig(longer), r.ReloadConfig(c))
}

// SetTrailingLogs changes the number of entries retained before a snapshot.
func (s *Storage) SetTrailingLogs(n uint64) error {
	return s.reload(func(c *raft.ReloadableConfig) { c.TrailingLogs = n })
}

// EnableElections undoes RaftOptions.NoElections.
func (s *Storage) EnableElections(heartbeatTimeout time.Duration) error {
	return s.reload(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout, c.ElectionTimeout = heartbeatTimeout, heartbeatTimeout
	})
}

// SetElectionTimeout changes how long a candidate waits for votes before it campaigns again,
// including in the current election. The result is never shorter than the heartbeat timeout.
func (s *Storage) SetElectionTimeout(d time.Duration) error {
	return s.reload(func(c *raft.ReloadableConfig) { c.ElectionTimeout = max(d, c.HeartbeatTimeout) })
}
