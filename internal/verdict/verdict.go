// Package verdict names the outcome of a test: of a history, of a service under a fault, or of a
// client library.
package verdict

import "slices"

// A Verdict is the outcome of a test. Only Pass is a success.
type Verdict string

// Verdicts.
const (
	Violated  Verdict = "violated"  // something happened that a guarantee excludes
	Stalled   Verdict = "stalled"   // nothing did, but a lock was never granted again after a fault
	Undecided Verdict = "undecided" // the check timed out, or the run tested too little
	Pass      Verdict = "pass"

	Unsupported   Verdict = "not supported"  // the test needs a feature that is missing
	NotApplicable Verdict = "not applicable" // the test has no meaning for its subject
)

var worstFirst = []Verdict{Violated, Stalled, Undecided, Pass, Unsupported, NotApplicable}

// Worst returns the verdict of a whole, given those of its parts. A violation always wins, and a
// part that did not run counts only if no other did. Worst is Undecided without parts, or if one
// has no verdict.
func Worst(parts ...Verdict) Verdict {
	unknown := slices.ContainsFunc(parts, func(v Verdict) bool { return !slices.Contains(worstFirst, v) })
	for _, v := range worstFirst {
		if slices.Contains(parts, v) || v == Undecided && unknown {
			return v
		}
	}
	return Undecided
}
