package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Feature levels. During a rolling upgrade, two builds apply the same log and must produce the same
// state and outcomes. Any change in how a build handles the same bytes (a new command, a new
// result, a bug fix) therefore takes effect only at a new level. OpLevel raises the level of a
// state once every node supports it.
const (
	// LevelBasic is the subset of LevelFirst that a backend on an external store can support:
	// sessions, locks, semaphores with a single limit, and acquires on behalf of others. Such a
	// backend runs its state at this level so that everything else is rejected. A cluster never
	// does.
	LevelBasic Level = 0
	// LevelFirst is the level of the first release, and of a cluster before its first OpLevel.
	LevelFirst Level = 1
	// LevelSecond adds jobs, prefix locks, hold keys, skipped waiters, deadlocks of tries, recalls
	// and cached grants, and lengthens the grace of etcd leases.
	LevelSecond Level = 2
	// LevelLatest is the highest level that this build supports.
	LevelLatest Level = LevelSecond
)

// Draft numbers the versions of LevelLatest until a release freezes it. Raise it with any change
// to what that level does with the same bytes. Nodes with different drafts refuse each other.
const Draft = 1

// ErrLevel is wrapped by the errors of decoders and Restore if the data was written at a feature
// level that this build does not support. The data is not corrupt: a newer build can read it.
var ErrLevel = errors.New("a newer build of lockd is required")

func errLevel(l Level) error {
	return fmt.Errorf("written at feature level %d, this build supports %d: "+
		"install the version of lockd that the other nodes run: %w", l, LevelLatest, ErrLevel)
}

// Level returns the lowest feature level that supports the op. OpLevel is valid at every level: its
// proposer must check that all nodes support the new one.
func (o Op) Level() Level {
	if o <= OpResume || o == OpLevel {
		return LevelBasic
	}
	if o > OpStore {
		return LevelSecond
	}
	return LevelFirst
}

// Needs returns the lowest feature level that supports the command.
func (c *Command) Needs() Level {
	switch {
	case c.extensions() != 0, c.Op == OpRecover && strings.HasPrefix(c.Body, jobsMark),
		c.Op == OpAcquire && slices.ContainsFunc(c.Specs, isPrefix), c.Op == OpWrite && c.hasPass():
		return LevelSecond
	case c.MinHold != 0,
		c.Op == OpAcquire && (c.Detect || len(c.Within) > 0 || c.MaxWaiters > 0 || c.Need > 0 || c.Converts > 0):
		return LevelFirst
	}
	return c.Op.Level()
}

// leaseGrace returns how long an etcd lease outlives its TTL, in nanoseconds.
func (l Level) leaseGrace() int64 {
	//fault:etcd-lease-grace-too-short true
	if l < LevelSecond {
		return int64(Second / 2)
	}
	return keyspace.LeaseGrace
}

// configureKeyspace applies the state's level to its keyspace.
func (s *State) configureKeyspace() {
	s.space.Grace = s.level.leaseGrace()
	s.space.Cancels = s.level >= LevelSecond
}

// raise executes OpLevel. It never lowers the level, so a delayed duplicate is harmless.
func (s *State) raise(c *Command) Result {
	before := s.level
	s.level = max(before, c.Level)
	if before < LevelSecond && s.level >= LevelSecond {
		s.startYielding()
	}
	s.configureKeyspace()
	s.raiseCounters(c.Floor)
	return Result{Status: StatusOK, Value: uint64(s.level)}
}
