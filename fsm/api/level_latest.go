//go:build !nextlevel

package api

// LevelLatest is the highest level that this build supports.
const LevelLatest = LevelFirst

// Needs returns the lowest feature level that supports the command. OpLevel is valid at every
// level: its proposer must check that all nodes support the new one.
func (c *Command) Needs() Level { return LevelFirst }
