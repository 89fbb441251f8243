//go:build !nextlevel

package fsm

// simulatedLevels is only for tests of upgrades: see level_next.go. Real levels are in level.go.
const simulatedLevels = 0
