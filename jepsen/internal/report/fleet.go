package report

import (
	"fmt"
	"slices"
)

// A Cluster is one of a fleet's successive clusters, from its first grant to its last.
type Cluster struct {
	ID    string
	Begin int64
	End   int64
}

func (p *Page) fleetSummary() string {
	return fmt.Sprintf("%s with an embedded node, at most %d at a time, formed %s and held a contended lock %s",
		Plural(len(p.Replicas), "replica", "replicas"), len(p.replicaLanes()),
		Plural(len(p.Clusters), "cluster", "successive clusters"), Plural(len(p.History), "time", "times"))
}

// replicaLanes puts each replica in the first lane that is free at its start. A run has hundreds of
// replicas, but only a few at a time. Replicas is sorted by Begin.
func (p *Page) replicaLanes() (lanes [][]Process) {
	for _, r := range p.Replicas {
		i := slices.IndexFunc(lanes, func(lane []Process) bool { return lane[len(lane)-1].End <= r.Begin })
		if i < 0 {
			i = len(lanes)
			lanes = append(lanes, nil)
		}
		lanes[i] = append(lanes[i], r)
	}
	return lanes
}

func (d *drawing) replicaRows() (rows []row) {
	for i, lane := range d.replicaLanes() {
		rows = append(rows, row{})
		if i == 0 {
			rows[i].Name = "replicas"
		}
		for _, r := range lane {
			title := fmt.Sprintf("%s runs from %s to %s", r.Node, formatTime(r.Begin), formatTime(r.End))
			ready := min(r.Ready, d.end)
			rows[i].Spans = append(rows[i].Spans, d.span(min(r.Begin, d.end), ready, "down", r.Node, title))
			if r.Ready < r.End {
				rows[i].Spans[len(rows[i].Spans)-1].Text = ""
				rows[i].Spans = append(rows[i].Spans, d.span(ready, min(r.End, d.end), "replica", r.Node, title))
			}
		}
	}
	return rows
}

func (d *drawing) clusterSpans() (spans []span) {
	for i, c := range d.Clusters {
		spans = append(spans, d.span(c.Begin, min(c.End, d.end), fmt.Sprint("term term", i%2), fmt.Sprint(i+1),
			fmt.Sprintf("cluster %s granted locks from %s to %s", c.ID, formatTime(c.Begin), formatTime(c.End))))
	}
	return spans
}
