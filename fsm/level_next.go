//go:build nextlevel

package fsm

// simulatedLevels makes this build stand in for the next release in upgrade tests: it supports one
// more feature level, whose only feature is NextLevelName. Never deploy such a build.
const simulatedLevels = 1
