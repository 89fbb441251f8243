//go:build linux

package testbed

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/internal/nemesis"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// Figures returns the trial's figures, without those of its clients.
func (t *Trial) Figures() Figures {
	f := Figures{
		Terms: len(t.timeline.Terms), Snapshots: t.timeline.SnapshotsInstalled, Processes: len(t.timeline.Processes),
		Compared: t.compared,
	}
	for _, e := range t.Events {
		f.fault(e.Fault)
	}
	return f
}

// Draw adds the faults, the terms and the nodes' processes to a report, whose history has its time
// 0 at began.
func (t *Trial) Draw(page *report.Page, began time.Time) {
	now := time.Now() // the end of whatever has not ended
	at := func(when time.Time) int64 { return int64(cmp.Or(when, now).Sub(began)) }
	page.Glossary = make(map[string]string)
	for _, f := range slices.Concat(nemesis.ProcessFaults(), nemesis.NetworkFaults()) {
		if slices.ContainsFunc(t.Events, func(e Event) bool { return e.Fault == f.Name }) {
			page.Glossary[f.Name] = f.Description
		}
	}
	for _, e := range t.Events {
		page.Faults = append(page.Faults, report.Fault{Name: e.Fault, Target: e.Target, Begin: at(e.Begin), End: at(e.End)})
	}
	if t.ClockStepped {
		return
	}
	for _, r := range t.timeline.Terms {
		page.Terms = append(page.Terms, report.Term{Node: r.Node, Number: r.Number, Begin: at(r.Start), End: at(r.End)})
	}
	for _, p := range t.timeline.Processes {
		page.Processes = append(page.Processes,
			report.Process{Node: p.Node, Begin: at(p.Start), Ready: at(cmp.Or(p.Ready, p.End)), End: at(p.End)})
	}
}
