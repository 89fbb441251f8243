// Package diagnose diagnoses a cluster. Each node evaluates one table of checks and serves the
// result at GET /v1/findings. lockd doctor, lockd top, the dashboard and the metric lockd_findings
// all present that list. lockd members ok-to-stop judges the same evidence (stop.go).
//
// To add a check, add a row to [Checks] and a case to TestChecks in package doctor. If the check
// needs another fact about each node, add it to admin.Condition, which cluster/health.go fills
// in.
//
// Findings are informational. Nothing in a node acts on them or waits for them.
package diagnose

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/transport/serving/access"
)

// Severity says how urgent a finding is.
type Severity string

const (
	// Critical means that the cluster or one of its nodes is not serving, or is about to stop.
	Critical Severity = "critical"
	// Warning means that the cluster is serving, but needs an operator's attention.
	Warning Severity = "warning"
)

// A Finding is one problem and its remedy.
type Finding struct {
	Check    string   `json:"check"`
	Severity Severity `json:"severity"`
	Node     string   `json:"node,omitempty"`  // empty unless the problem is specific to a node
	Locks    []string `json:"locks,omitempty"` // the locks involved
	Problem  string   `json:"problem"`
	Remedy   string   `json:"remedy"`
}

// AffectsHealth reports whether the finding is about the cluster. A stuck lock is a fault of its
// holder, and the cluster serves all other locks as usual.
func (f *Finding) AffectsHealth() bool { return f.Check != StuckLock }

// Summary returns the problem, prefixed with the node if there is one.
func (f *Finding) Summary() string {
	if f.Node == "" {
		return f.Problem
	}
	return f.Node + ": " + f.Problem
}

// A FindingsResponse is the response to GET /v1/findings.
type FindingsResponse struct {
	Node     string    `json:"node"`     // the node that ran the checks
	Findings []Finding `json:"findings"` // most severe first; never null
}

// Visible returns the findings that the caller is allowed to see. The result is never nil.
// Findings about the cluster are visible to every caller, like its status. A finding that names
// locks requires read access to them all, and one that names other clients to every lock.
func Visible(all []Finding, caller *access.Caller) []Finding {
	denied := func(name string) bool { return !caller.May(access.Read, name) }
	visible := slices.DeleteFunc(append([]Finding{}, all...), func(f Finding) bool {
		if f.Check == ClientCertificate || f.Check == quotaCheck {
			return denied("")
		}
		return slices.ContainsFunc(f.Locks, denied)
	})
	return limitEach(visible)
}

// findingsMax is how many findings of one check a caller gets. It applies after the others'
// findings are removed, so that one client's cannot displace another's.
const findingsMax = 50

// limitEach replaces each check's findings beyond findingsMax with their number.
func limitEach(all []Finding) []Finding {
	total, seen := make(map[string]int), make(map[string]int)
	for _, f := range all {
		total[f.Check]++
	}
	kept := all[:0]
	for _, f := range all {
		seen[f.Check]++
		switch n := seen[f.Check]; {
		case n <= findingsMax:
			kept = append(kept, f)
		case n == findingsMax+1:
			kept = append(kept, Finding{
				Check: f.Check, Severity: f.Severity, Remedy: "resolve the others first",
				Problem: fmt.Sprintf("%d more findings of this kind", total[f.Check]-findingsMax),
			})
		}
	}
	return kept
}

// A Count is the number of findings of one check. Its strings are metric labels.
type Count struct {
	Check    string
	Severity Severity
	Value    int
}

// Sample returns the metric's value and labels.
func (c Count) Sample() (value float64, labels []string) {
	return float64(c.Value), []string{c.Check, string(c.Severity)}
}

// Counts returns a Count for every check that nodes evaluate, including those without findings.
func Counts(all []Finding) (counts []Count) {
	found := make(map[string]int)
	for _, f := range all {
		found[f.Check]++
	}
	for _, c := range Checks() {
		if c.onNode != nil {
			counts = append(counts, Count{c.Name, c.Severity, found[c.Name]})
		}
	}
	return counts
}
