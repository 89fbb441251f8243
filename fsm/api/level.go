package api

import (
	"errors"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// Feature levels. During a rolling upgrade, two builds apply the same log and must produce the same
// state and outcomes. Any change in how a build handles the same bytes (a new command, a new
// result, a bug fix) therefore takes effect only at a new level. OpLevel raises the level of a
// state once every node supports it.
const (
	// LevelFirst is the level of a cluster before its first OpLevel.
	LevelFirst Level = 1
	// LevelSecond adds jobs, prefix locks, hold keys, skipped waiters, deadlocks of tries, recalls
	// and cached grants, and lengthens the grace of etcd leases. Version 0.1.0 froze it.
	LevelSecond Level = 2
	// LevelLatest is the highest level that this build supports.
	LevelLatest Level = LevelSecond
)

// ErrLevel is wrapped by the errors of decoders and Restore if the data was written at a feature
// level that this build does not support. The data is not corrupt: a newer build can read it.
var ErrLevel = errors.New("a newer build of lockd is required")

// Level returns the lowest feature level that supports the op. OpLevel is valid at every level: its
// proposer must check that all nodes support the new one.
func (o Op) Level() Level {
	if o > OpStore {
		return LevelSecond
	}
	return LevelFirst
}

// Needs returns the lowest feature level that supports the command.
func (c *Command) Needs() Level {
	switch {
	case c.extensions() != 0, c.Op == OpRecover && strings.HasPrefix(c.Body, codec.JobsMark),
		c.Op == OpAcquire && slices.ContainsFunc(c.Specs, isPrefix), c.Op == OpWrite && c.hasPass():
		return LevelSecond
	}
	return c.Op.Level()
}
