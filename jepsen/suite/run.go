//go:build linux

package suite

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
)

// A Run is a workload in progress. It collects what the clients' records do not show, for the
// verdict and the report. Its methods are safe for concurrent use.
type Run struct {
	Options
	Dir     string // for what the user keeps, such as logs
	Scratch string // for disks, sockets and programs; removed at the end

	name    string
	command string          // repeats the run
	tested  testbed.Figures // by its cluster, if it has one

	mu         sync.Mutex // guards the fields below, and orders calls of Log
	violations []string
	doubts     []string
	drawings   []drawing
	deferred   []func() error
}

// A drawing adds to a report, whose records have their time 0 at began.
type drawing func(page *report.Page, began time.Time)

// Logf tells the user what is happening.
func (r *Run) Logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Log != nil {
		r.Log(fmt.Sprintf(format, args...))
	}
}

// Violation reports a broken guarantee. The verdict is then Violated.
func (r *Run) Violation(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violations = append(r.violations, fmt.Sprintf(format, args...))
}

// Doubt reports why the run must not pass, such as that it tested too little, or that something
// timed out. The verdict is then Undecided, unless there is a violation.
func (r *Run) Doubt(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.doubts = append(r.doubts, fmt.Sprintf(format, args...))
}

// Fact adds a line to the output and the report.
func (r *Run) Fact(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Logf("%s", text)
	r.draw(func(page *report.Page, _ time.Time) { page.Facts = append(page.Facts, text) })
}

// NotTried says in the output and the report what the run could not test, and why.
func (r *Run) NotTried(text string) {
	r.Logf("not tried: %s", text)
	r.draw(func(page *report.Page, _ time.Time) { page.NotTried = append(page.NotTried, text) })
}

// Figure adds a count to the report's table of what was tested.
func (r *Run) Figure(what string, count int) {
	r.draw(func(page *report.Page, _ time.Time) {
		page.Figures = append(page.Figures, report.Figure{What: what, Count: count})
	})
}

// Fault adds a fault that could act to the report's timeline.
func (r *Run) Fault(name, target string, begin, end time.Time) {
	r.draw(func(page *report.Page, began time.Time) {
		page.Faults = append(page.Faults,
			report.Fault{Name: name, Target: target, Begin: int64(begin.Sub(began)), End: int64(end.Sub(began))})
	})
}

func (r *Run) draw(d drawing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drawings = append(r.drawings, d)
}

// Defer registers a cleanup for the end of the run. The last one is called first.
func (r *Run) Defer(cleanup func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deferred = append(r.deferred, cleanup)
}

func (r *Run) close() (err error) {
	for _, cleanup := range slices.Backward(r.deferred) {
		err = errors.Join(err, cleanup())
	}
	if err != nil {
		return fmt.Errorf("clean up: %w", err)
	}
	return nil
}

// conclude adds everything that was reported to the result of the clients' records.
func (r *Run) conclude(result *jepsen.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if result.Verdict == jepsen.Violated {
		result.Findings = slices.Concat(result.Findings, r.violations, r.doubts)
	} else { // a violation comes first
		result.Findings = slices.Insert(append(result.Findings, r.doubts...), 0, r.violations...)
	}
	if len(r.doubts) > 0 {
		result.Verdict = verdict.Worst(result.Verdict, jepsen.Undecided)
	}
	if len(r.violations) > 0 {
		result.Verdict = jepsen.Violated
	}
	result.Seed = r.Seed
	result.Service = "lockd"
	result.Annotate = func(page *report.Page) {
		page.Title = "lockd, " + r.name
		page.Facts = []string{"to reproduce: " + r.command}
		page.NotTried = nil
		for _, draw := range r.drawings {
			draw(page, result.Began)
		}
	}
}

// reportLeftBehind adds the check of the locks that remain after a run to its result.
func reportLeftBehind(result *jepsen.Result, found []checker.Finding) {
	const property = "no lock is left behind"
	if !slices.Contains(result.Checked, property) {
		result.Checked = append(result.Checked, property)
	}
	if len(found) == 0 {
		return
	}
	if result.Evidence == nil {
		result.Evidence = make(map[string][]int)
	}
	var lines []string
	for _, f := range found {
		lines = append(lines, f.String())
		if len(f.Ops) > 0 {
			result.Evidence[f.String()] = f.Ops
		}
	}
	if result.Verdict == jepsen.Violated {
		result.Findings = append(result.Findings, lines...)
	} else { // a violation comes first
		result.Verdict, result.Findings = jepsen.Violated, append(lines, result.Findings...)
	}
}

// hostClockZero returns the time at which history.HostClock was 0.
func hostClockZero() time.Time { return time.Now().Add(-time.Duration(history.HostClock())) }
