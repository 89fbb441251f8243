package checker

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// jobFindings checks that each scheduled job has one run at a time, whichever locks its runs hold,
// and that none is for a slot that has a recorded success.
func jobFindings(s *history.Trace) (found []Finding) {
	jobs := make(map[string][]history.Attempt)
	for _, t := range s.Attempts {
		if t.Job != "" && t.From > 0 {
			jobs[t.Job] = append(jobs[t.Job], t)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(jobs)) {
		j := lockChecker{trace: s, name: "job " + name, attempts: jobs[name], seen: make(map[string]bool)}
		slices.SortFunc(j.attempts, byFrom)
		j.exclusion()
		j.earlyRuns()
		found = append(found, j.found...)
	}
	return found
}

// earlyRuns finds runs that were not due.
func (j *lockChecker) earlyRuns() {
	var success *history.Attempt
	for i := range j.attempts {
		run := &j.attempts[i]
		if success != nil && run.Token > success.Token && run.Slot <= success.Slot &&
			!lostBetween(j.trace, success.Requested, run.From) {
			j.add(success, run, fmt.Sprintf("%s runs again for slot %.0f, although slot %.0f has succeeded",
				j.name, seconds(run.Slot), seconds(success.Slot)))
		}
		if run.Succeeded {
			success = run
		}
	}
}
