package storage

import (
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
)

const (
	// appendEntriesMax is how many entries one message has at most. Entries have at most
	// 256 KiB, so a follower writes at most 4 MiB before it answers the next heartbeat.
	appendEntriesMax = 16
	// snapshotCheckNever keeps raft from taking snapshots by its own schedule. Its check
	// cannot be switched off, only made rare.
	snapshotCheckNever = 1000 * time.Hour
)

// RaftOptions are the settings of raft that a node can choose.
type RaftOptions struct {
	Self raft.ServerID
	// HeartbeatTimeout is used for raft's heartbeat, election and lease timeouts.
	HeartbeatTimeout time.Duration
	// TrailingLogs is how many entries are kept behind a snapshot.
	TrailingLogs uint64
	// SnapshotInterval is the longest time between snapshots; 0: only on request.
	SnapshotInterval time.Duration
	// Notify receives true when this node becomes the leader, and false when it stops being
	// the leader. A goroutine that does nothing else must receive from it: raft's main loop
	// blocks on the send.
	Notify chan<- bool
	Logger *slog.Logger
}

// config is the configuration of raft.
func (o *RaftOptions) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = o.Self
	c.NotifyCh = o.Notify
	c.Logger = hashilog.New(o.Logger)

	// One value for all three. Heartbeats wait behind a follower's fsync here (see
	// rafttransport.Transport), so a lease shorter than the election timeout would depose
	// leaders that their followers still accept.
	c.HeartbeatTimeout = o.HeartbeatTimeout
	c.ElectionTimeout = o.HeartbeatTimeout
	c.LeaderLeaseTimeout = o.HeartbeatTimeout

	c.MaxAppendEntries = appendEntriesMax
	c.TrailingLogs = o.TrailingLogs
	c.ShutdownOnRemove = true
	c.PreVoteDisabled = false
	c.BatchApplyCh = false // with batching, the outcome of a refused entry would be unknown
	c.NoLegacyTelemetry = true

	// Package machine counts the bytes of the log and asks for snapshots by size. Snapshots by
	// time are left to raft, which checks after one to two of its intervals.
	c.SnapshotThreshold = math.MaxUint64
	c.SnapshotInterval = snapshotCheckNever
	if o.SnapshotInterval > 0 {
		c.SnapshotThreshold = 1
		c.SnapshotInterval = o.SnapshotInterval / 2
	}
	return c
}

// reload changes settings of the running raft. ReloadConfig sets all of them, so two changes at a time could undo each
// other: every change has to go through here.
func (s *Storage) reload(change func(*raft.ReloadableConfig)) error {
	r := s.started.Load()
	if r == nil {
		return nil
	}
	s.reloads.Lock()
	defer s.reloads.Unlock()
	c := r.ReloadableConfig()
	change(&c)
	longer := c // raft's main loop learns of a change only if the heartbeat timeout becomes shorter
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	return errors.Join(r.ReloadConfig(longer), r.ReloadConfig(c))
}

// SetTrailingLogs changes how many entries are kept behind a snapshot.
func (s *Storage) SetTrailingLogs(n uint64) error {
	return s.reload(func(c *raft.ReloadableConfig) { c.TrailingLogs = n })
}

// SetElectionTimeout changes how long a candidate waits for votes before it campaigns again, even one that waits now.
// It is never shorter than the heartbeat timeout.
func (s *Storage) SetElectionTimeout(d time.Duration) error {
	return s.reload(func(c *raft.ReloadableConfig) { c.ElectionTimeout = max(d, c.HeartbeatTimeout) })
}
