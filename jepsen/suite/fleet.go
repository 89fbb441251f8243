//go:build linux

package suite

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/fleetbed"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

const fleetReplica = "jepsen/internal/clients/fleetreplica"

// A fleet is the bed of replicas that embed lockd. Its faults are the events of package fleetbed.
type fleet struct{}

func (fleet) events(o *Options) (events []fleetbed.Event, impossible []string) {
	return fleetbed.Events(cmp.Or(o.Only, regexp.MustCompile("")))
}

func (f fleet) check(o *Options) error {
	if events, _ := f.events(o); len(events) > 0 {
		return nil
	}
	all, _ := f.events(new(Options))
	return fmt.Errorf("%w: %q matches none of %s", ErrNoFault, o.Only, strings.Join(fleetbed.NamesOf(all), ", "))
}

func (f fleet) run(ctx context.Context, r *Run) (*jepsen.Result, error) {
	program, err := r.Build(ctx, fleetReplica)
	if err != nil {
		return nil, err
	}
	replicas, err := fleetbed.New(fleetbed.Options{Program: program, Dir: r.Dir, Scratch: r.Scratch})
	if err != nil {
		return nil, err
	}
	r.Defer(replicas.Close)
	events := f.selectEvents(r)
	r.Logf("starting %d replicas, with their logs in %s", r.Nodes, r.Dir)
	r.Logf("the workload %s runs for %v, under %s (seed %d)",
		r.name, r.Time, report.Plural(len(events), "kind of event", "kinds of event"), r.Seed)
	t := fleetbed.NewTrial(replicas, r.Seed, r.Logf)
	t.Run(ctx, fleetbed.Plan{Size: r.Nodes, Events: events, Time: r.Time, Each: r.Time >= everyEventAfter})
	holds, err := t.Check()
	if err != nil {
		return nil, err
	}
	result := jepsen.CheckHolds(holds)
	result.Began = t.Began
	result.Checked = append(result.Checked,
		"one cluster grants locks at a time, and survives while any replica runs",
		"no replica crashes, or ceases to be ready",
		"after each event, every replica is granted a lock again, and the voters are restored")
	if len(t.Violations)+len(t.Doubts) == 0 { // otherwise the fleet might not have settled
		if left, err := t.Leftovers(); err != nil {
			r.Doubt("%v", err)
		} else {
			found, _ := checker.LeftBehind(nil, left)
			reportLeftBehind(result, found)
		}
	}
	for _, text := range t.Violations {
		r.Violation("%s", text)
	}
	for _, text := range t.Doubts {
		r.Doubt("%s", text)
	}
	if missed := t.Missed(events); len(missed) > 0 {
		r.NotTried(fmt.Sprintf("the events %s. With a --time of %v or more, a run continues until it has had each",
			strings.Join(fleetbed.NamesOf(missed), ", "), everyEventAfter))
	}
	r.draw(func(page *report.Page, _ time.Time) { t.Draw(page) })
	return result, nil
}

// everyEventAfter is the time from which a run must have applied every selected event. A round of
// all takes about seven minutes.
const everyEventAfter = 5 * time.Minute

// selectEvents returns the events to apply, and reports what is left out.
func (f fleet) selectEvents(r *Run) []fleetbed.Event {
	events, impossible := f.events(&r.Options)
	for _, line := range impossible {
		r.NotTried(line)
	}
	if r.Only != nil {
		r.NotTried(fmt.Sprintf("the events that --only %q does not select", r.Only))
	}
	if len(r.LogStores) > 0 {
		r.NotTried("--log-store: a fleet always keeps its log in the store wal")
	}
	return events
}
