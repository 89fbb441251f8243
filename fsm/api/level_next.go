//go:build nextlevel

package api

// LevelLatest is a level that exists only for the upgrade tests: see fsm/level_next.go.
const LevelLatest = LevelFirst + 1

// Needs returns the lowest feature level that supports the command. An acquire of the name
// "next-level" stands for a new command, so tests must not send it to a build without that level.
func (c *Command) Needs() Level {
	if c.Op == OpAcquire && len(c.Specs) == 1 && c.Specs[0].Name == "next-level" {
		return LevelLatest
	}
	return LevelFirst
}
