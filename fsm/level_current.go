//go:build !nextlevel

package fsm

const simulatedLevels = 0 // see level_next.go
