package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/suite"
)

// A listedWorkload is a line of run --list --json.
type listedWorkload struct {
	Name    string   `json:"name"`
	Summary string   `json:"summary"`
	Needs   []string `json:"needs"`
	Missing []string `json:"missing"` // the needs that this host lacks
}

func listWorkloads(w io.Writer, asJSON bool) error {
	var text strings.Builder
	var advice []string
	for _, workload := range suite.Workloads() {
		row := listedWorkload{Name: workload.Name, Summary: workload.Summary, Needs: []string{}, Missing: []string{}}
		for _, need := range workload.Needs {
			row.Needs = append(row.Needs, need.Name)
			if err := need.Check(); err != nil {
				row.Missing = append(row.Missing, need.Name)
				if !slices.Contains(advice, err.Error()) {
					advice = append(advice, err.Error())
				}
			}
		}
		if asJSON {
			_ = json.NewEncoder(&text).Encode(row) // it has only strings
		} else {
			row.write(&text)
		}
	}
	if len(advice) > 0 && !asJSON {
		fmt.Fprintf(&text, "\nMissing on this host:\n  %s\n", strings.Join(advice, "\n  "))
	}
	_, err := io.WriteString(w, text.String())
	return err
}

func (l listedWorkload) write(text *strings.Builder) {
	fmt.Fprintf(text, "%-16s %s\n", l.Name, l.Summary)
	needs := slices.Clone(l.Needs)
	for i, need := range needs {
		if slices.Contains(l.Missing, need) {
			needs[i] += " (missing)"
		}
	}
	if len(needs) > 0 {
		fmt.Fprintf(text, "%-16s   needs %s\n", "", strings.Join(needs, ", "))
	}
}
