//go:build root

package suite_test

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// reportFaults adds the faults to the report. began is the start of the history.
func (run *trial) reportFaults(began time.Time) {
	for _, e := range run.events {
		run.page.Faults = append(run.page.Faults, report.Fault{
			Name: e.Fault, Target: e.Target, Begin: int64(e.Begin.Sub(began)), End: int64(e.End.Sub(began)),
		})
	}
}

// reportTimeline adds the events from the nodes' logs to the report. began is the start of the
// history.
func (run *trial) reportTimeline(timeline testbed.Timeline, began time.Time) {
	now := time.Now()
	at := func(t time.Time) int64 {
		if t.IsZero() {
			t = now // it has not ended yet
		}
		return int64(t.Sub(began))
	}
	for _, r := range timeline.Terms {
		run.page.Terms = append(run.page.Terms,
			report.Term{Node: r.Node, Number: r.Number, Begin: at(r.Start), End: at(r.End)})
	}
	for _, l := range timeline.Processes {
		ready := l.Ready
		if ready.IsZero() {
			ready = l.End
		}
		run.page.Processes = append(run.page.Processes,
			report.Process{Node: l.Node, Begin: at(l.Start), Ready: at(ready), End: at(l.End)})
	}
}

func findingsOf(agreed checker.Journals) (all []string) {
	for _, f := range agreed.Findings {
		all = append(all, f.String())
	}
	return all
}

// writeReport writes the report, with the history of operations or of leases.
func (run *trial) writeReport() {
	t := run.t
	var err error
	if run.page.Holds {
		// The page already has the clients' own history.
	} else if run.page.History,
		err = loadFile(filepath.Join(run.dir, "history", "history.jsonl"), history.Load); errors.Is(err, os.ErrNotExist) {
		run.page.Holds = true
		var leases []history.LocalLease
		leases, err = loadFile(filepath.Join(run.dir, "history", "leases.jsonl"), history.LoadLeases)
		for i, b := range leases {
			run.page.History = append(run.page.History, history.Op{
				ID: i, Client: b.Client, Kind: history.Acquire, Call: b.From, Return: b.To, Status: history.OK})
		}
	}
	assert.NoError(t, err)
	saveFile(t, filepath.Join(run.dir, "report.html"), run.page.Write)
}
