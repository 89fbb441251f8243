//go:build linux

package suite

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// FullTime is the Options.Time for which the minimums of a full run were chosen.
const FullTime = 135 * time.Second

// CheckFull checks that the outcomes of all workloads together have tested enough. If not, its
// verdict is Undecided.
func CheckFull(all []*Outcome) *Outcome {
	var f testbed.Figures
	for _, outcome := range all {
		f.Add(&outcome.tested)
	}
	result := &jepsen.Result{Verdict: jepsen.Pass, Operations: f.Operations, Findings: []string{}}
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
			result.Verdict = jepsen.Undecided
			result.Findings = append(result.Findings,
				fmt.Sprintf("this run tested too little: %d %s, want at least %d", want.got, want.what, want.least))
		}
	}
	return &Outcome{Workload: "minimums", Result: result}
}
