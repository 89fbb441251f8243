package advice

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// A Deadlock is a cycle of waits that was broken by rejecting an acquire.
type Deadlock struct {
	Locks []string `json:"locks"`
	Cycle []string `json:"cycle"` // as in the last rejected client's error
	AgoMS int64    `json:"ago_ms"`
	Times uint64   `json:"times"`
	Explanation
}

// deadlocks returns the recent deadlocks all of whose locks may accepts.
func (a *Advisor) deadlocks(may func(name string) bool, now api.Instant) []Deadlock {
	all := []Deadlock{}
	for _, d := range a.node.History.Deadlocks() {
		if now.Sub(d.At) <= orderAge && !slices.ContainsFunc(d.Locks, func(name string) bool { return !may(name) }) {
			all = append(all, deadlockDocument(d, now))
		}
	}
	return all
}

func deadlockDocument(from history.Deadlock, now api.Instant) Deadlock {
	d := Deadlock{Locks: from.Locks, AgoMS: millis(now.Sub(from.At)), Times: from.Times}
	for _, link := range backend.ShownLinks(from.Links) {
		d.Cycle = append(d.Cycle, link.String())
	}
	when := ago(now.Sub(from.At))
	if d.Times > 1 {
		when += fmt.Sprintf(" (%d so far)", d.Times)
	}
	remedy := orderRemedy
	if len(d.Locks) == 1 {
		remedy = "release this lock before acquiring it again, or request all that is needed the first time"
	}
	d.Explanation = explain("a deadlock was rejected "+when+": "+strings.Join(d.Cycle, "; "), remedy)
	return d
}

// ago is coarse, so that the dashboard's page does not change every second.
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
