//go:build linux

package fleetbed

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// An Impact is what an event has cost the replicas, each from its readiness until it was stopped.
type Impact struct {
	Stall  time.Duration // the longest time without a grant, including the load's pause of 0.1 s
	Worst  *Replica      // had that stall
	Losses int           // of the locks that the replicas keep
	// Failed lists the replicas whose Close has failed.
	Failed []*Replica
}

func (i Impact) String() string {
	text := fmt.Sprintf("at most %.2f s without a grant", i.Stall.Seconds())
	if i.Worst != nil {
		text += fmt.Sprintf(" (%s)", i.Worst.name())
	}
	if i.Losses > 0 {
		text += ", " + report.Plural(i.Losses, "lock", "locks") + " lost"
	}
	if len(i.Failed) > 0 {
		text += ", failed to leave: " + describe(i.Failed)
	}
	return text
}

// ImpactSince returns the impact of all that has happened since a time on history.HostClock.
func (f *Fleet) ImpactSince(since int64) (impact Impact) {
	for _, r := range f.all {
		states, until := r.sinceReady(), cmp.Or(r.stoppedAt, history.HostClock())
		if len(states) == 0 || until < since {
			continue
		}
		last := max(since, states[0].At)
		granted := func(at int64) {
			if stall := time.Duration(at - last); stall > impact.Stall {
				impact.Stall, impact.Worst = stall, r
			}
			last = at
		}
		for _, s := range states {
			if s.Granted && s.At >= last && s.At <= until {
				granted(s.At)
			}
		}
		impact.Losses += len(r.lossesSince(since))
		granted(until)
		if r.hasExited() && !r.exit.Success() && !r.wasKilled() {
			impact.Failed = append(impact.Failed, r)
		}
	}
	return impact
}

// lossesSince returns when the replica lost the lock that it keeps, until it was stopped. Its
// goroutines report concurrently, so a loss can follow a later grant in the journal.
func (r *Replica) lossesSince(since int64) (times []int64) {
	for _, s := range r.journal() {
		if s.Lost && s.At >= since && (r.stoppedAt == 0 || s.At <= r.stoppedAt) {
			times = append(times, s.At)
		}
	}
	return times
}
