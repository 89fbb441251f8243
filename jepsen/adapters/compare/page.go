package main

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

//go:embed *.tmpl
var templates embed.FS

// pages lists the generated files: the summary, and the details that it links to.
var pages = []struct{ template, file string }{
	{"page.tmpl", rootModule + "/docs/reference/comparison.md"},
	{"results.tmpl", "compare/results.md"},
}

// detailsLink leads from the first page to the second.
const detailsLink = "../../jepsen/adapters/compare/results.md"

// A row is a service, as the template sees it.
type row struct {
	clientdriver.Service
	ID    string
	Dates []string  // of its cells, in order
	Cells []summary // of the faults that apply
}

// A summary is a cell. Its verdict and timeline are the worst run's, and its figures all runs'.
type summary struct {
	blackbox.Result
	Outcome    string
	Anchor     string // of the timeline; empty if there is none
	Runs, Seen int    // Seen runs had the outcome
}

func writePages(all results) error {
	for _, page := range pages {
		text, err := render(page.template, all)
		if err != nil {
			return err
		}
		if err := os.WriteFile(page.file, text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// render executes the template with this name.
func render(name string, all results) ([]byte, error) {
	page := struct {
		Rows             []row
		Faults           []blackbox.Fault
		Versions         []string
		TTL, Stall       float64
		Clients, AllRuns int
		Details          string
	}{Faults: blackbox.Faults(), Versions: all.get("", "").Versions, TTL: ttl.Seconds(),
		Stall: blackbox.StallTimeout.Seconds(), Clients: blackbox.Clients, Details: detailsLink}
	for _, a := range adapters("") {
		known := all.get(a.id, "")
		if known.Service == nil {
			continue
		}
		r := row{Service: *known.Service, ID: a.id}
		for _, f := range page.Faults {
			if f.Inapplicable(r.Service) == "" {
				cell := all.get(a.id, f.Name)
				r.Cells = append(r.Cells, summarize(cell))
				r.Dates = append(r.Dates, cell.Date)
				page.AllRuns += len(cell.Runs)
			}
		}
		slices.Sort(r.Dates)
		r.Dates = slices.DeleteFunc(slices.Compact(r.Dates), func(date string) bool { return date == "" })
		page.Rows = append(page.Rows, r)
	}
	t, err := template.New(name).Funcs(template.FuncMap{
		"adviceLink": adviceLink,
		"join":       strings.Join,
		"seconds":    seconds,
	}).ParseFS(templates, name)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = t.Execute(&text, page)
	return text.Bytes(), err
}

// adviceLink returns the link from results.md to a service's advice, which is a URL or a path
// relative to docs/reference.
func adviceLink(advice string) string {
	if strings.Contains(advice, "://") {
		return advice
	}
	return filepath.ToSlash(filepath.Join("../../../docs/reference", advice))
}

func seconds(millis int64) string { return fmt.Sprintf("%.1f s", float64(millis)/1000) }

func summarize(c record) summary {
	worst, seen := c.worst()
	s := summary{Outcome: outcome(worst), Runs: len(c.Runs), Seen: seen, Result: blackbox.Result{
		Fault: c.Fault, Seed: worst.Seed, Verdict: worst.Verdict, Reason: worst.Reason, Timeline: worst.Timeline,
		Fenced: true,
	}}
	if !c.isSettled() {
		s.Verdict = verdict.Undecided
		s.Outcome = "not run"
		s.Reason = "needs more runs"
		s.Timeline = nil
	}
	if s.Timeline != nil {
		s.Anchor = c.ID + "-" + c.Fault
	}
	for _, run := range c.Runs {
		s.Updates += run.Updates
		s.Lost += run.Lost
		s.Losses += run.Losses
		s.Notified += run.Notified
		s.Unaware += run.Unaware
		s.Reason = cmp.Or(s.Reason, run.Reason)
		s.Fenced = s.Fenced && run.Fenced
		s.GapMillis, s.LateMillis = max(s.GapMillis, run.GapMillis), max(s.LateMillis, run.LateMillis)
	}
	return s
}

// With lists the faults that had an outcome, for the first table.
func (r row) With(outcome string) string {
	var faults []string
	for _, c := range r.Cells {
		if c.Outcome != outcome {
			continue
		}
		if c.Fault == blackbox.Faults()[0].Name && c.Anchor != "" {
			return fmt.Sprintf("[no fault at all](%s#%s), and %d of the faults", detailsLink, c.Anchor, r.Count(outcome)-1)
		}
		text := c.Fault
		if c.Anchor != "" {
			text = fmt.Sprintf("[%s](%s#%s)", text, detailsLink, c.Anchor)
			if c.Fenced {
				text += "†"
			}
		}
		if c.Verdict == verdict.Violated && c.Reason != blackbox.TwoHolders {
			text += " (" + c.Reason + ")"
		}
		if c.Seen < sightings {
			text += " (once)"
		}
		faults = append(faults, text)
	}
	return strings.Join(faults, ", ")
}

// AfterKill returns the longest time for which a killed holder blocked the lock, or the outcome if
// there is no such time.
func (r row) AfterKill() string {
	c := r.Cells[slices.IndexFunc(r.Cells, func(c summary) bool { return c.Fault == blackbox.ClientKill })]
	if c.Verdict != verdict.Pass {
		return c.Outcome
	}
	return seconds(c.GapMillis)
}

// Count returns the number of faults that had an outcome.
func (r row) Count(outcome string) (count int) {
	for _, c := range r.Cells {
		if c.Outcome == outcome {
			count++
		}
	}
	return count
}
