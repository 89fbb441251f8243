package clustertest

import (
	"sync"
	"testing"
)

// parallel is the set of tests that have called t.Parallel, which panics if called twice.
var parallel sync.Map //nolint:gochecknoglobals // package testing does not report it

// Parallel marks a test as parallel, since tests with nodes mostly wait. It is idempotent, and
// helpers that start nodes call it; the tests themselves must not call t.Parallel. `make test` runs
// eight at a time.
func Parallel(t testing.TB) {
	if t, ok := t.(*testing.T); ok {
		if _, already := parallel.LoadOrStore(t, true); !already {
			t.Parallel()
		}
	}
}
