//go:build linux

package fleetbed

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
)

// errNoEffect means that an event found nothing to act on, such as a replica that had already left.
var errNoEffect = errors.New("no effect")

// overtimeMax limits how long a trial tries the events that have had no effect. It is enough for
// several rounds.
const overtimeMax = 30 * time.Minute

// A Plan says what a Trial does.
type Plan struct {
	Size   int           // of the fleet at first
	Events []Event       // at least one
	Time   time.Duration // no event begins after it
	Each   bool          // continue after Time until each event has had an effect
}

// A Trial applies events to a fleet, one at a time, and checks everything that the replicas' holds
// cannot show. Call Run, and then Check.
type Trial struct {
	*Fleet
	Violations []string // guarantees that the fleet has broken
	Doubts     []string // reasons why the trial cannot pass even without a violation
	Began      time.Time

	logf        func(format string, args ...any)
	random      *rand.Rand
	origin      int64           // Began, on history.HostClock
	interrupted <-chan struct{} // ends an outage early
	disturbed   []*Replica      // the current event's targets, if they are not the replicas that it stops
	applied     []appliedEvent  // those that had an effect
}

// An appliedEvent lasts until the fleet has settled again.
type appliedEvent struct {
	Event
	targets    []*Replica
	begin, end int64
	impact     Impact
}

// NewTrial returns a trial of a fleet without replicas. It calls logf after each event.
func NewTrial(f *Fleet, seed uint64, logf func(format string, args ...any)) *Trial {
	return &Trial{
		Fleet: f, Began: time.Now(), origin: history.HostClock(), logf: logf, random: rand.New(rand.NewPCG(seed, 0)),
	}
}

// Run starts the replicas, and applies the events in random order, each equally often. If ctx ends,
// it cuts the current event short, and lets the fleet settle. It stops early if the fleet is stuck.
func (t *Trial) Run(ctx context.Context, p Plan) {
	t.interrupted = ctx.Done()
	step, err := "the start", t.scale(p.Size)
	var round []Event
	for began := time.Now(); err == nil && ctx.Err() == nil; round = round[1:] {
		if len(round) == 0 {
			round = slices.Clone(p.Events)
			t.random.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		}
		if time.Since(began) >= p.Time {
			if !p.Each || len(t.Missed(p.Events)) == 0 {
				break
			}
			if t.hasApplied(round[0]) {
				continue
			}
			if time.Since(began) >= p.Time+overtimeMax {
				t.Doubts = append(t.Doubts, fmt.Sprintf("the events %v had no effect", NamesOf(t.Missed(p.Events))))
				break
			}
		}
		step = round[0].Name
		err = t.apply(round[0])
	}
	switch {
	case errors.Is(err, errBroken):
		t.violate("%s: %v", step, err)
	case err != nil:
		t.Doubts = append(t.Doubts, fmt.Sprintf("%s could not be completed: %v", step, err))
	case len(t.applied) == 0:
		t.Doubts = append(t.Doubts, "the run ended before any event had an effect")
	}
}

// Missed returns those of the events that have not had an effect.
func (t *Trial) Missed(events []Event) []Event {
	return slices.DeleteFunc(slices.Clone(events), t.hasApplied)
}

func (t *Trial) hasApplied(e Event) bool {
	return slices.ContainsFunc(t.applied, func(a appliedEvent) bool { return a.Name == e.Name })
}

// apply applies an event, and waits until the fleet has settled.
func (t *Trial) apply(e Event) error {
	if err := t.scale(max(e.sizeMin, len(t.Running()))); err != nil {
		return err
	}
	a := appliedEvent{Event: e, begin: history.HostClock()}
	size, cluster := len(t.Running()), t.Cluster()
	t.disturbed = nil
	err := e.do(t)
	acted := !errors.Is(err, errNoEffect)
	if err == nil || !acted {
		err = t.Settle()
	}
	if err == nil && e.cluster == survives {
		t.wantCluster(e.Name, cluster)
	}
	if !acted {
		t.logf("%6.1fs %s had no effect, and does not count", t.secondsAt(a.begin), e.Name)
		return err
	}
	a.end = history.HostClock()
	a.impact = t.ImpactSince(a.begin)
	a.targets = t.targetsSince(a.begin)
	t.applied = append(t.applied, a)
	t.logf("%6.1fs %s: from %d to %d replicas in %.1f s; %v",
		t.secondsAt(a.begin), e.Name, size, len(t.Running()), time.Duration(a.end-a.begin).Seconds(), a.impact)
	return err
}

// targetsSince returns the replicas that the current event has disturbed, or else stopped.
func (t *Trial) targetsSince(begin int64) []*Replica {
	if t.disturbed != nil {
		return t.disturbed
	}
	return slices.DeleteFunc(slices.Clone(t.all), func(r *Replica) bool { return r.stoppedAt < begin })
}

func (t *Trial) secondsAt(at int64) float64 { return time.Duration(at - t.origin).Seconds() }

// endure waits while an outage lasts.
func (t *Trial) endure(d time.Duration) { wait.For(context.Background(), t.interrupted, d) }

func (t *Trial) violate(format string, args ...any) {
	t.Violations = append(t.Violations, fmt.Sprintf(format, args...))
}

func (t *Trial) wantCluster(after, want string) {
	if got := t.Cluster(); got != want {
		t.violate("cluster %s did not survive. At %.1f s, after %s, cluster %s granted the locks",
			want, t.secondsAt(history.HostClock()), after, got)
	}
}
