//go:build !nextlevel

package api

// A release has no level for tests: see level_next.go.
const testLevels = 0

func (c *Command) needsTestLevel() bool { return false }
