package jepsen

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// String returns the verdict and its meaning, followed by lines for the operations, the checks and
// the findings.
func (r *Result) String() string {
	page := r.page()
	size := report.Plural(r.Operations, "operation", "operations")
	if r.Seed != 0 {
		size += fmt.Sprintf(", seed %d", r.Seed)
	}
	lines := append([]string{string(page.Verdict) + ": " + page.Headline(), size}, page.Outcomes.Lines()...)
	for _, property := range r.Checked {
		lines = append(lines, "checked: "+property)
	}
	for _, property := range r.NotChecked {
		lines = append(lines, "not checked: "+property)
	}
	return strings.Join(append([]string{strings.Join(lines, "\n  ")}, r.Findings...), "\n- ")
}

// A Page is the content of report.html.
type Page = report.Page

// records are the holds or the trace that a result was derived from.
type records struct {
	file  string
	write func(io.Writer) error
}

// History returns the operations that were checked. For holds and traces, it has a successful
// acquire that spans each hold. Do not modify it.
func (r *Result) History() history.History { return r.history }

// Save creates dir if necessary, and writes report.html, a page with the verdict, charts, and the
// timelines of violations. It also writes what it has checked, for lockd-jepsen judge: holds.jsonl,
// trace.json, or else history.jsonl and history.edn. Save replaces earlier files.
func (r *Result) Save(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	err := writeFile(dir, "report.html", r.page().Write)
	if r.records != nil {
		return errors.Join(err, writeFile(dir, r.records.file, r.records.write))
	}
	return errors.Join(err,
		writeFile(dir, "history.jsonl", func(w io.Writer) error { return history.Save(w, r.history) }),
		writeFile(dir, "history.edn", func(w io.Writer) error { return history.WriteEDN(w, r.history) }))
}

func writeFile(dir, name string, write func(io.Writer) error) error {
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

func (r *Result) page() report.Page {
	page := report.Page{
		Title: "A test of " + cmp.Or(r.Service, "a lock service"), Service: r.Service, Clients: r.clients,
		Verdict: r.Verdict, Linearizability: r.Linearizability,
		Findings: r.Findings, Evidence: r.Evidence, Checked: r.Checked, NotChecked: r.NotChecked,
		Outcomes: r.Outcomes, History: r.history, Holds: r.records != nil,
		NotTried: []string{"This check injected no faults. It covers those that happened during the history, " +
			"but cannot show them."},
	}
	if r.Seed != 0 {
		page.Facts = []string{fmt.Sprintf("seed %d", r.Seed)}
	}
	if r.Annotate != nil {
		r.Annotate(&page)
	}
	return page
}

func evidenceOf(findings ...[]checker.Finding) map[string][]int {
	evidence := make(map[string][]int)
	for _, f := range slices.Concat(findings...) {
		if len(f.Ops) > 0 {
			evidence[f.String()] = f.Ops
		}
	}
	return evidence
}
