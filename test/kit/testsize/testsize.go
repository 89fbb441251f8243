// Package testsize scales randomized and exhaustive tests. `make test` passes -short, and CI runs
// every test at full size. A short test checks the same properties on fewer inputs.
package testsize

import "testing"

// Pick returns short under -short, and full otherwise. The flags must have been parsed.
func Pick[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}

// Large skips the test under -short. It marks a test that builds a program, starts many processes,
// or needs seconds even at its smallest size. CI runs it.
func Large(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("large test: run without -short") //nolint:forbidigo // make test-full runs it
	}
}
