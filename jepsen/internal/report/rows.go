package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

const rowHeight = 20.0

// A row is one line in the chart of leaders, nodes and faults.
type row struct {
	Name  string
	Y     float64
	Spans []span
}

// A span is drawn as a bar, with a label if there is room.
type span struct {
	X, W  float64
	Class string
	Text  string // empty if there is no room for it
	TextX float64
	Title string
	Mark  bool // marks the end: an election was won, or a node recovered
}

// characterWidth is the approximate width of a character in a bar.
const characterWidth = 6.4

func (d *drawing) span(begin, end int64, class, text, title string) span {
	s := span{X: d.Time.at(begin), W: max(2, d.Time.at(end)-d.Time.at(begin)), Class: class, Text: text, Title: title}
	s.TextX = s.X + 3
	if widthOf(text) > s.W-4 {
		s.Text = ""
	}
	return s
}

func widthOf(text string) float64 { return float64(len(text)) * characterWidth }

// placeText moves a label that does not fit in its span after or before it, if there is room. spans
// is sorted by time.
func placeText(spans []span, i int, text string) {
	s := &spans[i]
	from, to := 0.0, width
	if i > 0 {
		before := spans[i-1]
		from = max(before.X+before.W, before.TextX+widthOf(before.Text))
	}
	if i+1 < len(spans) {
		to = spans[i+1].X
	}
	switch {
	case s.Text != "":
	case s.X+s.W+3+widthOf(text) < to:
		s.Text, s.TextX = text, s.X+s.W+3
	case s.X-3-widthOf(text) > from:
		s.Text, s.TextX = text, s.X-3-widthOf(text)
	}
}

// rows adds rows for the violations, the grants, the leaders, each node and each kind of fault.
func (d *drawing) rows() {
	if spans := d.violationSpans(); spans != nil {
		d.Rows = append(d.Rows, row{Name: "violations", Spans: spans})
	}
	d.Rows = append(d.Rows, row{Name: "locks granted", Spans: d.grantSpans()})
	if len(d.Clusters) > 0 {
		d.Rows = append(d.Rows, row{Name: "cluster", Spans: d.clusterSpans()})
	}
	if len(d.Terms) > 0 {
		d.Rows = append(d.Rows, row{Name: "leader (term)", Spans: d.termSpans()})
	}
	nodes := make(map[string][]span)
	for _, l := range d.Processes {
		nodes[l.Node] = nil
	}
	for _, a := range d.downtimes() {
		s := d.span(a.Begin, a.End, "down", "down", fmt.Sprintf("%s does not serve from %s to %s",
			a.Node, formatTime(a.Begin), formatTime(a.End)))
		s.Mark = a.Recovered
		nodes[a.Node] = append(nodes[a.Node], s)
	}
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		d.Rows = append(d.Rows, row{Name: node, Spans: nodes[node]})
	}
	d.Rows = append(d.Rows, d.replicaRows()...)
	d.faults()
	for i := range d.Rows {
		d.Rows[i].Y = rowHeight * float64(i)
	}
}

// violationSpans marks each violation that has a timeline.
func (d *drawing) violationSpans() (spans []span) {
	for _, v := range d.Violations {
		if v.Lanes != nil {
			s := d.span(v.at, v.at, "violation", "", v.Title)
			s.W = 5
			spans = append(spans, s)
		}
	}
	return spans
}

// grantSpans returns the periods in which grants follow each other closely.
func (d *drawing) grantSpans() (spans []span) {
	var times []int64
	for i := range d.History {
		if o := &d.History[i]; granted(o) {
			times = append(times, o.Return)
		}
	}
	slices.Sort(times)
	first := 0
	for i, t := range times {
		if i+1 == len(times) || times[i+1]-t > d.end/barsMax {
			spans = append(spans, d.span(times[first], t, "bars", "", Plural(i+1-first, "grant", "grants")))
			first = i + 1
		}
	}
	return spans
}

// faults adds a row for each kind of fault, in order of first occurrence, labeled with the affected
// nodes.
func (d *drawing) faults() {
	sorted := slices.Clone(d.Faults)
	slices.SortStableFunc(sorted, func(a, b Fault) int { return cmp.Compare(a.Begin, b.Begin) })
	first, to := len(d.Rows), make(map[string][]string)
	for _, f := range sorted {
		i := slices.IndexFunc(d.Rows[first:], func(r row) bool { return r.Name == f.Name })
		i += first
		if i < first {
			i = len(d.Rows)
			d.Rows = append(d.Rows, row{Name: f.Name})
		}
		to[f.Name] = append(to[f.Name], f.Target)
		d.Rows[i].Spans = append(d.Rows[i].Spans, d.span(f.Begin, f.End, "fault", f.Target,
			fmt.Sprintf("%s from %s to %s", faultLabel(f.Name, f.Target), formatTime(f.Begin), formatTime(f.End))))
	}
	for _, r := range d.Rows[first:] {
		for i := range r.Spans {
			placeText(r.Spans, i, to[r.Name][i])
		}
	}
}

// termSpans returns the terms, and the elections between them.
func (d *drawing) termSpans() (spans []span) {
	for i, r := range d.Terms {
		class := fmt.Sprintf("term term%d", i%2) // alternate colors
		spans = append(spans, d.span(r.Begin, r.End, class, fmt.Sprintf("%s (%d)", r.Node, r.Number),
			fmt.Sprintf("%s led in term %d from %s to %s", r.Node, r.Number, formatTime(r.Begin), formatTime(r.End))))
	}
	for _, e := range d.elections() {
		s := d.span(e.Begin, e.End, "vacant", "", fmt.Sprintf("election: no leader for %s, then %s in term %d",
			formatDuration(e.End-e.Begin), e.won.Node, e.won.Number))
		s.Mark = true
		spans = append(spans, s)
	}
	return spans
}

// A frame is the background of each chart: the time axis, gaps and completed elections.
type frame struct {
	Height float64
	Ticks  []tick
	Gaps   []span
	Won    []float64
}

// Frame returns the frame for a chart of the given height.
func (d *drawing) Frame(height float64) frame {
	f := frame{Height: height, Ticks: d.Time.Ticks}
	for _, g := range d.Gaps {
		f.Gaps = append(f.Gaps, d.span(g.Begin, g.End, "gap", "", fmt.Sprintf("no response for %s from %s",
			formatDuration(g.End-g.Begin), formatTime(g.Begin))))
	}
	for _, e := range d.elections() {
		f.Won = append(f.Won, d.Time.at(e.End))
	}
	return f
}

// Left returns the width of the row label column.
func (d *drawing) Left() float64 {
	left := 150.0
	for _, r := range d.Rows {
		left = max(left, widthOf(r.Name)+12)
	}
	return left
}

// Bottom returns the height of the rows.
func (d *drawing) Bottom() float64 { return rowHeight * float64(len(d.Rows)) }

// A faultRow is a row of the table of faults.
type faultRow struct {
	Fault
	Answered string // time from its end to the next response
}

type termRow struct {
	Term
	NoLeader string // duration of the preceding election
}

// tables fills the tables that mirror the rows.
func (d *drawing) tables() {
	var answers []int64
	for i := range d.History {
		if o := &d.History[i]; responded(o) {
			answers = append(answers, o.Return)
		}
	}
	slices.Sort(answers)
	faults := slices.Clone(d.Faults)
	slices.SortStableFunc(faults, func(a, b Fault) int { return cmp.Compare(a.Begin, b.Begin) })
	for _, f := range faults {
		r := faultRow{Fault: f, Answered: "none"}
		if at, _ := slices.BinarySearch(answers, f.End); at < len(answers) {
			r.Answered = formatDuration(answers[at] - f.End)
		}
		d.FaultRows = append(d.FaultRows, r)
	}
	vacant := make(map[Term]string) // each cluster of a fleet counts its terms from 1
	for _, e := range d.elections() {
		vacant[e.won] = formatDuration(e.End - e.Begin)
	}
	for _, r := range d.Terms {
		d.TermRows = append(d.TermRows, termRow{r, vacant[r]})
	}
}
