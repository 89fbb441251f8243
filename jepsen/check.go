package jepsen

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
)

// A Verdict is the outcome of a check. Only Pass is a success.
type Verdict = verdict.Verdict

// Verdicts.
const (
	Pass      = verdict.Pass
	Violated  = verdict.Violated
	Undecided = verdict.Undecided // the check timed out, or the run tested too little
)

// A Result describes a checked history. As JSON, it is the output of lockd-jepsen test --json.
type Result struct {
	Verdict    Verdict        `json:"verdict"`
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

	// Checked lists the properties that the verdict covers. NotChecked lists others, with reasons.
	Checked    []string `json:"checked,omitempty"`
	NotChecked []string `json:"not_checked,omitempty"`
	// Linearizability is the verdict of that check alone. RunEngine leaves it empty.
	Linearizability Verdict `json:"linearizability,omitempty"`
	// Evidence has, by finding, the IDs of the operations that it names.
	Evidence map[string][]int `json:"evidence,omitempty"`
	// Service, if the caller sets it, names the tested service in the report.
	Service string `json:"-"`
	// Annotate, if not nil, completes the report, for example with the faults that were injected.
	Annotate func(*Page) `json:"-"`

	history history.History
	clients int // concurrent clients; 0 if unknown
	// records, if not nil, is what was checked instead of a history of operations.
	records *records
}

// Check checks that a history is linearizable, and that each response fits the log position that
// the service reported for it, if any. searchTime limits the search in each group of names.
//
// A violation always wins. Otherwise the verdict is Undecided if no lock was granted, or if a
// history with 100 operations, or 10 unanswered acquires or opens, ends with a long time in which
// every acquire failed: a third of its length, from 5 to 30 s, and at least three TTLs. An invalid
// history is Undecided too.
func Check(h history.History, searchTime time.Duration) *Result {
	if err := h.Validate(); err != nil {
		return &Result{
			Verdict: Undecided, Linearizability: Undecided, Operations: len(h),
			Findings: []string{"invalid history: " + err.Error()}, history: h,
		}
	}
	r := findViolations(h, searchTime)
	r.requireProgress(checker.ProgressOf(h))
	return r
}

// requireProgress makes a result without a violation undecided if its run tested too little.
func (r *Result) requireProgress(p checker.Progress) {
	missing := p.Missing()
	if missing == "" || r.Verdict == Violated || slices.Contains(r.Findings, missing) {
		return
	}
	r.Verdict = Undecided
	r.Findings = append(r.Findings, missing)
	if r.Linearizability == Pass {
		r.Linearizability = Undecided
	}
}

// findViolations checks a history from a correct recorder, so an invalid one is a violation.
func findViolations(h history.History, searchTime time.Duration) *Result {
	search, witness := checker.Linearizable(h, searchTime), checker.Witnessed(h)
	if search.Verdict == verdict.Violated {
		witness.Findings = nil // it would repeat the violation, and list all its consequences
	}
	r := &Result{
		Verdict: search.Verdict, Operations: len(h), Groups: search.Parts, Searched: search.Ops,
		Shown: search.Shown, Witnessed: witness.Ops, Expired: h.Unclosed(), Outcomes: make(map[string]int),
		Findings: describe(search.Findings), history: h,
		Linearizability: search.Verdict, Evidence: evidenceOf(search.Findings, witness.Findings),
	}
	for i := range h {
		r.Outcomes[string(h[i].Kind)+" "+cmp.Or(h[i].Code, string(h[i].Status))]++
	}
	if witness.Verdict == verdict.Violated {
		r.Verdict = Violated
		r.Findings = append(r.Findings, describe(witness.Findings)...)
	}
	r.describeChecks(h)
	return r
}

func describe(findings []checker.Finding) []string {
	lines := []string{} // not null in JSON
	for _, f := range findings {
		lines = append(lines, f.String())
	}
	return lines
}
