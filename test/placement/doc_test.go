// Package placement tests on real processes that leadership moves when it should, and only then.
// The tests saturate the host's CPUs, so they need the build tag placement.
package placement
