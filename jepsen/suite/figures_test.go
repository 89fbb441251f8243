//go:build root

package suite_test

import (
	"fmt"
	"testing"

	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// figures measure how much a run has tested.
type figures struct {
	operations, searched, shown, witnessed, expired int
	terms, snapshots, processes, compared           int
	faults                                          int
	kinds                                           map[string]int
}

func (f *figures) fault(name string) {
	if f.kinds == nil {
		f.kinds = make(map[string]int)
	}
	f.kinds[name]++
	f.faults++
}

func (f *figures) add(more *figures) {
	f.operations += more.operations
	f.searched += more.searched
	f.shown += more.shown
	f.witnessed += more.witnessed
	f.expired += more.expired
	f.terms += more.terms
	f.snapshots += more.snapshots
	f.processes += more.processes
	f.compared += more.compared
	for name, n := range more.kinds {
		for range n {
			f.fault(name)
		}
	}
}

const powerFailure = "power-failure" // a rig fault that also ends every trial

// list returns the figures with their names.
func (f *figures) list() []report.Figure {
	return []report.Figure{
		{What: "operations", Count: f.operations},
		{What: "of them searched for an order", Count: f.searched},
		{What: "of these decided by the witness's order", Count: f.shown},
		{What: "operations judged by their positions", Count: f.witnessed},
		{What: "sessions expired", Count: f.expired},
		{What: "faults", Count: f.faults},
		{What: "kinds of faults", Count: len(f.kinds)},
		{What: "cluster-wide power failures", Count: f.kinds[powerFailure]},
		{What: "node processes", Count: f.processes},
		{What: "terms", Count: f.terms},
		{What: "snapshots installed", Count: f.snapshots},
		{What: "node states compared", Count: f.compared},
	}
}

func (f *figures) String() string {
	many := report.Plural
	return fmt.Sprintf("%s, %d of them searched (%d by the witness's order), %d by their positions; %s expired; %s of "+
		"%s, %s cluster-wide; "+
		"%s, %s, %s installed; %s compared",
		many(f.operations, "operation", "operations"), f.searched, f.shown, f.witnessed,
		many(f.expired, "session", "sessions"),
		many(f.faults, "fault", "faults"), many(len(f.kinds), "kind", "kinds"),
		many(f.kinds[powerFailure], "power failure", "power failures"),
		many(f.processes, "node process", "node processes"), many(f.terms, "term", "terms"),
		many(f.snapshots, "snapshot", "snapshots"), many(f.compared, "state", "states"))
}

// checkEnough fails a run that tested too little, regardless of its verdict.
func (f *figures) checkEnough(t *testing.T) {
	t.Helper()
	for _, want := range []struct {
		what       string
		got, least int
	}{
		{"faults", f.faults, 60},
		{"kinds of faults", len(f.kinds), 18},
		{"operations by their positions", f.witnessed, 100_000},
		{"operations searched", f.searched, 30_000},
		{"sessions expired", f.expired, 300},
		{"terms", f.terms, 10},
		{"snapshots installed", f.snapshots, 5},
		{"cluster-wide power failures", f.kinds[powerFailure], 3},
	} {
		if want.got < want.least {
			t.Errorf("this run tested too little: %d %s, want at least %d", want.got, want.what, want.least)
		}
	}
}
