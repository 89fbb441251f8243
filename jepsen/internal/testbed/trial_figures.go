//go:build linux

package testbed

import "github.com/lockd-io/lockd/jepsen/internal/report"

// Figures measure how much a run has tested.
type Figures struct {
	Operations, Searched, Shown, Witnessed, Expired int
	Terms, Snapshots, Processes, Compared           int
	Faults                                          int
	Kinds                                           map[string]int
}

func (f *Figures) fault(name string) {
	if f.Kinds == nil {
		f.Kinds = make(map[string]int)
	}
	f.Kinds[name]++
	f.Faults++
}

// Add adds the figures of another run.
func (f *Figures) Add(more *Figures) {
	f.Operations += more.Operations
	f.Searched += more.Searched
	f.Shown += more.Shown
	f.Witnessed += more.Witnessed
	f.Expired += more.Expired
	f.Terms += more.Terms
	f.Snapshots += more.Snapshots
	f.Processes += more.Processes
	f.Compared += more.Compared
	for name, n := range more.Kinds {
		for range n {
			f.fault(name)
		}
	}
}

// List returns the figures with their names.
func (f *Figures) List() []report.Figure {
	return []report.Figure{
		{What: "operations", Count: f.Operations},
		{What: "of them on locks, and checked for linearizability", Count: f.Searched},
		{What: "of these checked with the log's order as a hint", Count: f.Shown},
		{What: "operations also replayed in the log's order", Count: f.Witnessed},
		{What: "sessions left to expire", Count: f.Expired},
		{What: "faults", Count: f.Faults},
		{What: "kinds of faults", Count: len(f.Kinds)},
		{What: "cluster-wide power failures", Count: f.Kinds[PowerFailure]},
		{What: "node starts", Count: f.Processes},
		{What: "leaders, including the first", Count: f.Terms},
		{What: "copies of the state sent to a lagging node", Count: f.Snapshots},
		{What: "log entries after which the nodes' states were compared", Count: f.Compared},
	}
}
