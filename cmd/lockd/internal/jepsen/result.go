package jepsen

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
	"github.com/lockd-io/lockd/jepsen/checker"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A jepsenResult is the output of lockd jepsen --json.
type jepsenResult struct {
	Verdict    string         `json:"verdict"`
	Seed       uint64         `json:"seed,omitzero"`  // unknown for a recorded history
	Began      time.Time      `json:"began,omitzero"` // the history's time 0; unknown for a recorded history
	Operations int            `json:"operations"`
	Groups     int            `json:"groups"`    // name groups, each checked separately
	Searched   int            `json:"searched"`  // operations in the linearizability search
	Shown      int            `json:"shown"`     // of these, the ones ordered only by their log positions
	Witnessed  int            `json:"witnessed"` // operations that reported their log position
	Expired    int            `json:"expired"`   // sessions not closed, including those yet to expire
	Outcomes   map[string]int `json:"outcomes"`
	Idle       float64        `json:"idle_seconds,omitempty"` // engine workload: time since the last hold ended
	Findings   []string       `json:"findings"`
}

func (f *jepsenFlags) judge(h history.History, loadErr error) (jepsenResult, checker.Linear) {
	judged, witness := checker.Linearizable(h, f.searchTime), checker.Witnessed(h)
	if witness.Verdict == checker.Violated {
		judged.Verdict = checker.Violated
		judged.Findings = append(judged.Findings, witness.Findings...)
	}
	r := jepsenResult{Seed: f.load.Seed, Operations: len(h), Groups: judged.Parts, Searched: judged.Ops,
		Shown: judged.Shown, Witnessed: witness.Ops,
		Expired: h.Unclosed(), Outcomes: make(map[string]int), Findings: []string{}}
	for i := range h {
		what := string(h[i].Kind) + " " + string(h[i].Status)
		if h[i].Code != "" {
			what = string(h[i].Kind) + " " + h[i].Code
		}
		r.Outcomes[what]++
	}
	if loadErr != nil {
		judged.Verdict = checker.Violated
		r.Findings = append(r.Findings, loadErr.Error())
	}
	if len(h) == 0 {
		judged.Verdict = checker.Undecided
		r.Findings = append(r.Findings, "no call got a response")
	}
	for _, finding := range judged.Findings {
		r.Findings = append(r.Findings, finding.String())
	}
	r.Verdict = judged.Verdict.String()
	return r, judged
}

// save writes the history, and its visualization if there is one, in --out.
func (f *jepsenFlags) save(h history.History, judged checker.Linear) error {
	if f.out == "" {
		return nil
	}
	for name, write := range map[string]func(io.Writer) error{
		"history.jsonl": func(w io.Writer) error { return history.Save(w, h) },
		"history.edn":   func(w io.Writer) error { return history.WriteEDN(w, h) },
		"history.html": func(w io.Writer) error {
			_, err := judged.Picture(w)
			return err
		},
	} {
		if name == "history.html" && !judged.Drawn() {
			_ = os.Remove(filepath.Join(f.out, name)) // left by an earlier run
			continue
		}
		file, err := f.create(name)
		if err != nil {
			return err
		}
		if err := errors.Join(write(file), file.Close()); err != nil {
			return err
		}
	}
	return nil
}

// progress shows a progress line on a terminal.
func (f *jepsenFlags) progress(record *history.Recorder, stderr io.Writer) (stop func()) {
	if f.asJSON {
		return func() {}
	}
	return cli.ShowProgress(context.Background(), stderr, func(ctx context.Context) {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				fmt.Fprintf(stderr, "\r%v of %v, %d operations ", time.Duration(record.Now()).Round(time.Second), f.load.Time,
					record.Len())
			case <-ctx.Done():
				fmt.Fprint(stderr, "\rjudging                                        \r")
				return
			}
		}
	})
}

func printJepsen(w io.Writer, r jepsenResult, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(r)
	}
	fmt.Fprintf(w, "%s: %d operations in %d groups of names, %d of them by their positions as well",
		r.Verdict, r.Operations, r.Groups, r.Witnessed)
	if r.Seed != 0 {
		fmt.Fprintf(w, "; seed %d", r.Seed)
	}
	fmt.Fprintln(w)
	var outcomes []string
	for what, n := range r.Outcomes {
		outcomes = append(outcomes, fmt.Sprintf("%s %d", what, n))
	}
	slices.Sort(outcomes)
	fmt.Fprintf(w, "  %s\n", strings.Join(outcomes, ", "))
	for _, finding := range r.Findings {
		if _, err := fmt.Fprintf(w, "  %s\n", finding); err != nil {
			return err
		}
	}
	return nil
}
