package checker

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// unansweredMax is how long a responsive client of a healthy cluster may take to respond to a
// recall. It exceeds the interval between renewals, which redeliver a lost recall, and is shorter
// than the 5 s after which the service ends the grant.
const unansweredMax = int64(3 * time.Second)

// unansweredRecalls finds clients that ignore a recall.
func (j *lockChecker) unansweredRecalls() {
	for _, e := range j.trace.Events {
		if e.Kind != history.Unanswered || e.Name != j.name || e.To-e.From <= unansweredMax {
			continue
		}
		if slices.ContainsFunc(j.trace.Events, func(healthy history.Event) bool {
			return healthy.Kind == history.Healthy && min(e.To, healthy.To)-max(e.From, healthy.From) > unansweredMax
		}) {
			j.found = append(j.found, Finding{What: fmt.Sprintf("a recall of %q gets no response for %.3f s%s",
				j.name, seconds(e.To-e.From), j.timeline(e.From, e.To, nil, nil))})
			return
		}
	}
}

// refusedTries finds tries that failed because of an unused cached lock. If a try falls between two
// consecutive exclusive holds of one cached grant, then that grant was unused and there was no
// other holder. Only a waiter could have been in the way.
func (j *lockChecker) refusedTries() {
	holders := j.holders()
	for _, try := range j.attempts[:len(j.attempts)-len(holders)] {
		if !try.Refused {
			continue
		}
		i, _ := slices.BinarySearchFunc(holders, try.Left, func(t history.Attempt, at int64) int {
			return cmp.Compare(t.From, at)
		})
		if i == 0 || i == len(holders) {
			continue
		}
		before, after := &holders[i-1], &holders[i]
		if after.Local && !after.Shared && after.Token == before.Token+1 && before.Left < try.Requested &&
			try.Left < after.Requested && !wasForced(j.trace, after) && !onOldLease(j.trace, after) &&
			!j.mayHaveWaiter(before, after) {
			j.add(before, &try, fmt.Sprintf("a try of %q fails although the lock is only cached", j.name))
		}
	}
}

// mayHaveWaiter reports whether a request might have waited between two holds of one cached grant.
// A request can outlive its attempt, but without faults its recall would have prevented the second.
func (j *lockChecker) mayHaveWaiter(before, after *history.Attempt) bool {
	from := before.Requested
	to := after.From
	healthy := false
	for _, e := range j.trace.Events {
		healthy = healthy || e.Kind == history.Healthy && e.From < from && to < e.To
		outlives := e.Kind == history.Killed || e.Kind == history.Partitioned
		if (outlives || e.Kind == history.Paused && e.By == after.By) && e.From < to && from < e.To {
			return true
		}
	}
	return !healthy || slices.ContainsFunc(j.attempts, func(t history.Attempt) bool {
		return t != *before && t != *after && !t.Refused && t.Requested < to && from < t.Left
	})
}

// wasAbsent reports whether an attempt's process was paused or partitioned during it.
func (j *lockChecker) wasAbsent(t *history.Attempt) bool {
	return slices.ContainsFunc(j.trace.Events, func(e history.Event) bool {
		absent := e.Kind == history.Paused || e.Kind == history.Partitioned
		return absent && e.By == t.By && e.From < t.Left && t.Requested < e.To
	})
}
