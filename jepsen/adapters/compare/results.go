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

	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	ttl = 4 * time.Second // the shortest session that ZooKeeper grants with its sample configuration

	runsToPass = 3  // runs, for a cell that is neither broken nor stalled
	sightings  = 2  // runs that must show any verdict other than held
	runsMax    = 30 // after which a verdict is reported as seen only once
)

// A record is one line of the results file. It is either a row or a cell.
type record struct {
	ID string `json:"id"`

	Service  *clientdriver.Service `json:"service,omitempty"`
	Date     string                `json:"date,omitempty"`     // of the row's latest run
	Versions []string              `json:"versions,omitempty"` // of the servers; only the row with an empty ID

	Fault string            `json:"fault,omitempty"`
	Runs  []blackbox.Result `json:"runs,omitempty"`
}

// worst returns the run with the worst verdict and the shortest timeline, and how many runs share
// that verdict.
func (r record) worst() (run blackbox.Result, count int) {
	for _, verdict := range blackbox.Verdicts() {
		same := slices.DeleteFunc(slices.Clone(r.Runs), func(run blackbox.Result) bool { return run.Verdict != verdict })
		if len(same) > 0 {
			return slices.MinFunc(same, func(a, b blackbox.Result) int {
				return cmp.Or(cmp.Compare(severity(a), severity(b)), cmp.Compare(len(a.Timeline), len(b.Timeline)))
			}), len(same)
		}
	}
	return blackbox.Result{}, 0
}

func severity(r blackbox.Result) int {
	if r.Reason == blackbox.TwoHolders {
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
	case worst.Verdict == blackbox.Held || worst.Verdict == blackbox.LateWrite:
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
