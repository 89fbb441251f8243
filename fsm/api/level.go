package api

import "errors"

// LevelFirst is the feature level of a state before its first OpLevel.
//
// During a rolling upgrade, two builds apply the same log and must produce the same state and
// outcomes. Any change in how a build handles the same bytes (a new command, a new result, a bug
// fix) therefore takes effect only at a new level. OpLevel raises the level of a state once every
// node supports it. fsm/level.go has the invariant, and docs/internals/feature-levels.md the steps.
const LevelFirst Level = 1

// LevelSkipsAll is the level from which a disconnected session's waiters are skipped however many
// there are. Below it, a session with more than 1,024 queue entries is treated as connected.
const LevelSkipsAll Level = 2

// LevelTickets is the level from which a grant can be detached: see OpDetach.
const LevelTickets Level = 2

// LevelTracesCycles is the level from which a deadlock's cycle is traced past the waiters of ended
// sessions. Below it, the request is rejected all the same, but its cycle can be incomplete.
const LevelTracesCycles Level = 2

// LevelParks is the level from which a detached grant changes hands, instead of becoming a hold
// with a guest. It brings OpFinish, stages, and tickets for every kind of grant.
const LevelParks Level = 3

// LevelReleased is the highest level of the previous release, which is the oldest build that this
// one runs beside. A state at a lower level still opens, and keeps that level's rules.
const LevelReleased Level = 2

// levelNewest is the highest level that the state machine implements. All changes between two
// releases share one level, so only the first of them raises it.
const levelNewest Level = 3

// LevelLatest is the highest level that this build supports.
const LevelLatest = levelNewest + testLevels

// ErrLevel is wrapped by the errors of decoders and Restore if the data was written at a feature
// level that this build does not support. The data is not corrupt: a newer build can read it.
var ErrLevel = errors.New("a newer build of lockd is required")

// Needs returns the lowest feature level that supports the command. OpLevel is valid at every
// level: its proposer must check that all nodes support the new one.
func (c *Command) Needs() Level {
	// The highest level comes first.
	if c.needsTestLevel() {
		return LevelLatest
	}
	switch {
	case !c.usesTickets():
		return LevelFirst
	case c.Op == OpFinish, c.Stage != 0, c.Parks, c.Behalf != BehalfSelf && !c.Frees, c.Resume && c.MaxHold != 0:
		return LevelParks
	default:
		return LevelTickets
	}
}
