//go:build linux

package fleetbed

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// namesShown is how many of an event's targets the report names.
const namesShown = 4

func describe(replicas []*Replica) string {
	if len(replicas) > namesShown {
		return fmt.Sprint(len(replicas), " replicas")
	}
	var names []string
	for _, r := range replicas {
		names = append(names, r.name())
	}
	return strings.Join(names, " ")
}

func (t *Trial) figures() []report.Figure {
	killed, terminated, lost := 0, 0, 0
	for _, r := range t.all {
		if r.wasKilled() {
			killed++
		} else if r.stoppedAt != 0 {
			terminated++
		}
	}
	for _, a := range t.applied {
		lost += a.impact.Losses
	}
	return []report.Figure{
		{What: "events", Count: len(t.applied)},
		{What: "replicas started", Count: len(t.all)},
		{What: "replicas that left", Count: terminated},
		{What: "replicas killed", Count: killed},
		{What: "successive clusters", Count: len(t.clusterLives())},
		{What: "locks that a running replica lost", Count: lost},
	}
}

// Draw adds the events, clusters, leaders and replicas to a report whose time 0 is Began.
func (t *Trial) Draw(page *report.Page) {
	page.Figures = t.figures()
	page.Glossary = map[string]string{
		"replica": "a process of a service that embeds a lockd node. Replica r7 is client 7, and its log is r7.log",
		"cluster": "the replicas that share one log. When the last one has left, the next replicas form a new cluster",
		"voter":   "one of the three replicas that elect the leader, and of which a quorum must run",
	}
	for _, a := range t.applied {
		page.Glossary[a.Name] = a.meaning
		page.Faults = append(page.Faults, report.Fault{
			Name: a.Name, Target: describe(a.targets), Begin: a.begin - t.origin, End: a.end - t.origin,
			Impact: a.impact.String(),
		})
	}
	for _, life := range t.clusterLives() {
		page.Clusters = append(page.Clusters,
			report.Cluster{ID: *life.Record, Begin: life.From - t.origin, End: life.To - t.origin})
	}
	for _, r := range t.all {
		page.Replicas = append(page.Replicas, t.processOf(r))
	}
	page.Terms = t.terms()
}

func (t *Trial) processOf(r *Replica) report.Process {
	end := history.HostClock()
	if r.hasExited() {
		end = r.exitedAt
	}
	return report.Process{
		Node: r.name(), Begin: r.startedAt - t.origin, Ready: cmp.Or(r.firstGrant(), end) - t.origin, End: end - t.origin,
	}
}

// firstGrant returns when the replica was first granted a lock, or 0.
func (r *Replica) firstGrant() int64 {
	for _, s := range r.journal() {
		if s.Granted {
			return s.At
		}
	}
	return 0
}

// terms returns the terms in order, each from its first grant to its last. The logs would be more
// exact, but some replicas have wrong clocks.
func (t *Trial) terms() []report.Term {
	type key struct {
		cluster string
		term    uint64
	}
	terms := make(map[key]report.Term)
	for _, r := range t.all {
		for _, s := range r.journal() {
			if !s.Granted || s.Leader == "" || s.Term == 0 { // a spare does not know the term
				continue
			}
			at := s.At - t.origin
			term, known := terms[key{s.Cluster, s.Term}]
			if !known {
				term = report.Term{Node: t.nameOf(s.Leader, s.At), Number: s.Term, Begin: at}
			}
			term.Begin = min(term.Begin, at)
			term.End = max(term.End, at)
			terms[key{s.Cluster, s.Term}] = term
		}
	}
	return slices.SortedFunc(maps.Values(terms), func(a, b report.Term) int { return cmp.Compare(a.Begin, b.Begin) })
}

// nameOf returns the name of the replica that had a node's ID at some time. A replica that restarts
// with another one's disk inherits its ID.
func (t *Trial) nameOf(id string, at int64) string {
	for _, r := range slices.Backward(t.all) {
		if r.startedAt <= at && r.State().ID == id {
			return r.name()
		}
	}
	return id
}
