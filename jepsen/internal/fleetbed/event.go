//go:build linux

package fleetbed

import (
	"regexp"
	"runtime"
	"slices"
	"time"
)

// An Event is something that happens to a fleet, within what package fleet guarantees.
type Event struct {
	Name string

	sizeMin int // a crash needs three replicas
	cluster clusterFate
	do      func(*Trial) error
	meaning string // for the report's glossary
}

// A clusterFate says whether the cluster, and so its stored values, must survive an event.
type clusterFate bool

const (
	survives clusterFate = true
	canEnd   clusterFate = false // the last replica can leave before a successor runs
)

// Events returns the events whose names match, and that are possible on this host. notTried says
// why the other matching ones are not.
func Events(only *regexp.Regexp) (events []Event, notTried []string) {
	events = slices.Concat(lifecycleEvents(), platformEvents())
	if runtime.GOARCH == "amd64" {
		events = append(events, clockEvents()...)
	} else if slices.ContainsFunc(clockEvents(), func(e Event) bool { return only.MatchString(e.Name) }) {
		notTried = []string{"wrong clocks, which need amd64"}
	}
	return slices.DeleteFunc(events, func(e Event) bool { return !only.MatchString(e.Name) }), notTried
}

// NamesOf returns the names of events.
func NamesOf(events []Event) (names []string) {
	for _, e := range events {
		names = append(names, e.Name)
	}
	return names
}

func (t *Trial) upTo(d time.Duration) time.Duration { return time.Duration(t.random.Int64N(int64(d))) }

// scale changes the fleet's size, and waits until it has settled.
func (t *Trial) scale(size int) error {
	if err := t.Scale(size, t.random.Shuffle); err != nil {
		return err
	}
	return t.Settle()
}

// voters returns the voters according to the leader, since the other replicas learn of them later.
func (t *Trial) voters() []*Replica {
	voters := t.leader().State().Voters
	return slices.DeleteFunc(t.Running(), func(r *Replica) bool {
		_, votes := voters[r.State().ID]
		return !votes
	})
}

// leader returns the leader, or any replica during an election.
func (t *Trial) leader() *Replica {
	running := t.Running()
	return running[max(0, slices.IndexFunc(running, func(r *Replica) bool { return r.State().Leads() }))]
}

// victim returns the leader in at least half of all calls.
func (t *Trial) victim() *Replica {
	if running := t.Running(); t.random.IntN(2) == 0 {
		return running[t.random.IntN(len(running))]
	}
	return t.leader()
}

func (t *Trial) kill(r *Replica) *Replica {
	t.Kill(r, t.random.IntN(2) == 0)
	return r
}

// replace terminates replicas together, and starts their successors up to a second later.
func (t *Trial) replace(old ...*Replica) {
	t.Terminate(old...)
	time.Sleep(t.upTo(time.Second))
	t.Add(len(old))
}
