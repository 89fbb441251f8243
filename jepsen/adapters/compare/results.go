package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	ttl = 4 * time.Second // the shortest session that ZooKeeper grants with its sample configuration

	runsToPass = 3  // runs, for a cell that passes
	sightings  = 2  // runs that must show any outcome other than a plain pass
	runsMax    = 30 // after which a verdict is reported as seen only once
)

// A record is one line of the results file. It is either a row or a cell.
type record struct {
	ID string `json:"id"`

	Service  *clientdriver.Service `json:"service,omitempty"`
	Versions []string              `json:"versions,omitempty"` // of the servers; only the row with an empty ID

	Fault string            `json:"fault,omitempty"`
	Date  string            `json:"date,omitempty"` // of the latest run
	Runs  []blackbox.Result `json:"runs,omitempty"`
}

// outcome returns a run's verdict, or for a pass with a late write, that.
func outcome(run blackbox.Result) string {
	if run.Reason == blackbox.LateWrite {
		return run.Reason
	}
	return string(run.Verdict)
}

// worst returns the run with the worst outcome and the shortest timeline, and how many runs share
// that outcome.
func (r record) worst() (worst blackbox.Result, count int) {
	if len(r.Runs) == 0 {
		return worst, 0
	}
	var verdicts []verdict.Verdict
	for _, run := range r.Runs {
		verdicts = append(verdicts, run.Verdict)
	}
	same := slices.DeleteFunc(slices.Clone(r.Runs), func(run blackbox.Result) bool {
		return run.Verdict != verdict.Worst(verdicts...)
	})
	worst = slices.MinFunc(same, func(a, b blackbox.Result) int {
		return cmp.Or(cmp.Compare(severity(a), severity(b)), cmp.Compare(len(a.Timeline), len(b.Timeline)))
	})
	same = slices.DeleteFunc(same, func(run blackbox.Result) bool { return outcome(run) != outcome(worst) })
	return worst, len(same)
}

// severity orders the runs of one verdict, the worst first.
func severity(r blackbox.Result) int {
	if r.Reason == blackbox.TwoHolders || r.Reason == blackbox.LateWrite {
		return 0
	}
	return 1
}

// isSettled reports whether a cell needs no more runs.
func (r record) isSettled() bool {
	worst, count := r.worst()
	switch {
	case len(r.Runs) >= runsMax:
		return true
	case worst.Verdict == verdict.Pass:
		return count >= sightings && len(r.Runs) >= runsToPass
	}
	return count >= sightings
}

// results are all that the page is generated from. They are kept so that a partial run can update
// the page.
type results []record

func load(file string) (all results, err error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for line := range bytes.Lines(text) {
		all = append(all, record{})
		if err := json.Unmarshal(line, &all[len(all)-1]); err != nil {
			return nil, err
		}
	}
	return all, err
}

func (all results) save(file string) error {
	var text bytes.Buffer
	for _, r := range all {
		_ = json.NewEncoder(&text).Encode(r) // only strings and integers
	}
	if err := os.WriteFile(file+".new", text.Bytes(), 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

func byKey(a, b record) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Fault, b.Fault)) }

// get returns a cell, or with an empty fault a row. One that is missing has only its key.
func (all results) get(id, fault string) record {
	key := record{ID: id, Fault: fault}
	if i, found := slices.BinarySearchFunc(all, key, byKey); found {
		return all[i]
	}
	return key
}

func (all *results) put(r record) {
	if i, found := slices.BinarySearchFunc(*all, r, byKey); found {
		(*all)[i] = r
	} else {
		*all = slices.Insert(*all, i, r)
	}
}
