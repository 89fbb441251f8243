package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// gapMin is the shortest gap that is listed.
const gapMin = int64(1e9)

// A gap is a period in which no operation got a response, or no lock was held.
type gap struct {
	Begin, End int64
	Reasons    []string // empty if unexplained
}

// An election is a period without a leader, from the end of one term to the start of the next.
type election struct {
	Begin, End int64
	won        Term
}

// elections returns the elections in the plotted range. The first leader might predate it.
func (p *Page) elections() (all []election) {
	ended := int64(0)
	for _, r := range p.Terms {
		if r.Begin > 0 {
			all = append(all, election{min(ended, r.Begin), r.Begin, r})
		}
		ended = max(ended, r.End)
	}
	return all
}

// gaps returns the gaps longer than gapMin while clients ran, each with the faults, elections and
// node downtime that overlap it.
func (p *Page) gaps(first, last int64) (all []gap) {
	busy := []gap{{Begin: last, End: last}} // the gaps are between these
	for i := range p.History {
		switch o := &p.History[i]; {
		case p.Holds:
			busy = append(busy, gap{Begin: o.Call, End: o.Return})
		case responded(o):
			busy = append(busy, gap{Begin: o.Return, End: o.Return})
		}
	}
	slices.SortFunc(busy, func(a, b gap) int { return cmp.Compare(a.Begin, b.Begin) })
	for _, b := range busy {
		if b.Begin-first > gapMin {
			all = append(all, gap{first, b.Begin, p.reasons(first, b.Begin)})
		}
		first = max(first, b.End)
	}
	return all
}

func (p *Page) reasons(begin, end int64) (why []string) {
	during := func(from, to int64) bool { return from < end && to > begin }
	for _, f := range p.Faults {
		if during(f.Begin, f.End) {
			why = append(why, faultLabel(f.Name, f.Target))
		}
	}
	for _, e := range p.elections() {
		if during(e.Begin, e.End) || e.End >= begin && e.End < end {
			why = append(why, fmt.Sprintf("election: no leader for %s, then %s (term %d) from %s",
				formatDuration(e.End-e.Begin), e.won.Node, e.won.Number, formatTime(e.End)))
		}
	}
	if n := len(p.Terms); n > 0 && during(p.Terms[n-1].End, end) {
		why = append(why, fmt.Sprintf("no leader from %s", formatTime(p.Terms[n-1].End)))
	}
	var down []string
	for _, d := range p.downtimes() {
		if during(d.Begin, d.End) && !slices.Contains(down, d.Node) {
			down = append(down, d.Node)
		}
	}
	if len(down) > 0 && len(why) == 0 {
		slices.Sort(down)
		why = append(why, "did not serve: "+strings.Join(down, " "))
	}
	return why
}

// A downtime is a period in which a node was stopped or still starting.
type downtime struct {
	Node       string
	Begin, End int64
	Recovered  bool // the node served again at End
}

func (p *Page) downtimes() (all []downtime) {
	processes := slices.Clone(p.Processes)
	slices.SortStableFunc(processes, func(a, b Process) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Begin, b.Begin))
	})
	for i, l := range processes {
		begin := l.Begin
		if i > 0 && processes[i-1].Node == l.Node {
			begin = processes[i-1].End
		}
		before := len(all) - 1
		switch {
		case l.Ready > begin && before >= 0 && all[before].Node == l.Node && all[before].End == begin:
			// it exited during startup
			all[before].End, all[before].Recovered = l.Ready, l.Ready < l.End
		case l.Ready > begin:
			all = append(all, downtime{l.Node, begin, l.Ready, l.Ready < l.End})
		}
		if last := i == len(processes)-1 || processes[i+1].Node != l.Node; last && l.End < p.end {
			all = append(all, downtime{l.Node, l.End, p.end, false})
		}
	}
	return all
}

func faultLabel(name, to string) string {
	if to == "" {
		return name
	}
	return name + " (" + to + ")"
}

// formatTime formats a timestamp in seconds.
func formatTime(ns int64) string { return fmt.Sprintf("%.1f s", seconds(ns)) }

func formatDuration(ns int64) string {
	if ns > 0 && ns < 1e6 {
		return fmt.Sprintf("%.2f ms", float64(ns)/1e6)
	}
	if ns < 1e9 {
		return fmt.Sprintf("%d ms", ns/1e6)
	}
	return fmt.Sprintf("%.1f s", seconds(ns))
}
