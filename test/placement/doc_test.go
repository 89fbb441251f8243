//go:build long

// Package placement tests on real processes that leadership moves when it should, and only then.
// The tests saturate the host's CPUs for half an hour, so they need the build tag long.
package placement
