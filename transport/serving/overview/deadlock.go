package overview

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// recentDeadlocks describes the cycles that were rejected within deadlockAgeMax, newest first.
func recentDeadlocks(past *history.Recorder, now api.Instant) (all []Contention) {
	for _, d := range past.Deadlocks() {
		if now.Sub(d.At) <= deadlockAgeMax {
			all = append(all, describeDeadlock(d, now))
		}
	}
	return all
}

func describeDeadlock(d history.Deadlock, now api.Instant) Contention {
	var cycle []string
	for _, link := range backend.ShownLinks(d.Links) {
		cycle = append(cycle, link.String())
	}
	when := ago(now.Sub(d.At))
	if d.Times > 1 {
		when += fmt.Sprintf(" (%d so far)", d.Times)
	}
	remedy := "acquire these locks in the same order everywhere, or in one request"
	if len(d.Locks) == 1 {
		remedy = "release this lock before acquiring it again, or request all that is needed the first time"
	}
	return Contention{
		Locks:   d.Locks,
		Problem: "a deadlock was rejected " + when + ": " + strings.Join(cycle, "; "),
		Remedy:  remedy,
	}
}

// ago is coarse, so that the page does not change every second.
func ago(d api.Duration) string {
	const minute = 60 * api.Second
	switch {
	case d < minute:
		return "within the last minute"
	case d < 2*api.Hour:
		return fmt.Sprintf("%d min ago", d/minute)
	}
	return fmt.Sprintf("%d h ago", d/api.Hour)
}
