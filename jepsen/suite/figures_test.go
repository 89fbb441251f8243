//go:build root

package suite_test

import (
	"testing"

	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// checkEnough fails a run that tested too little, regardless of its verdict.
func checkEnough(t *testing.T, f *testbed.Figures) {
	t.Helper()
	for _, want := range []struct {
		what       string
		got, least int
	}{
		{"faults", f.Faults, 60},
		{"kinds of faults", len(f.Kinds), 18},
		{"operations by their positions", f.Witnessed, 100_000},
		{"operations searched", f.Searched, 30_000},
		{"sessions left to expire", f.Expired, 300},
		{"terms", f.Terms, 10},
		{"snapshots installed", f.Snapshots, 5},
		{"cluster-wide power failures", f.Kinds[testbed.PowerFailure], 3},
	} {
		if want.got < want.least {
			t.Errorf("this run tested too little: %d %s, want at least %d", want.got, want.what, want.least)
		}
	}
}
