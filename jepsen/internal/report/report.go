// Package report renders a client history, the service's leaders and the injected faults as a
// self-contained HTML page.
package report

import (
	"io"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A Fault is an injected fault. All times in a Page are nanoseconds on its history's clock.
type Fault struct {
	Name   string
	Target string
	Begin  int64
	End    int64
}

// A Term is a Raft term in which one node led.
type Term struct {
	Node   string
	Number uint64
	Begin  int64
	End    int64
}

// A Process is one run of a node.
type Process struct {
	Node  string
	Begin int64
	Ready int64 // when it began serving; End if it never did
	End   int64
}

// A Figure is a named count.
type Figure struct {
	What  string
	Count int
}

// A Page is the content of a report.
type Page struct {
	Title    string
	Service  string // such as "lockd"
	Clients  int    // concurrent clients; 0 counts those in the history
	Verdict  string // pass, violated or undecided
	Facts    []string
	Findings []string
	Figures  []Figure
	Outcomes Outcomes
	History  history.History
	// Holds means that History contains hold intervals instead of operations.
	Holds     bool
	Faults    []Fault
	Terms     []Term
	Processes []Process

	end int64 // end of the plotted range
}

// A drawing is the template's data.
type drawing struct {
	Page
	Summary   string
	Kinds     []kindOutcomes
	Gaps      []gap
	Time      axis
	Rows      []row
	Rate      chart
	Latency   chart
	Intervals []interval // the charts as a table
	FaultRows []faultRow
	TermRows  []termRow
	Labels    labels
}

// labels are the strings that depend on Page.Holds.
type labels struct{ Rate, Took, Gap, NoGap, Dots string }

var operationLabels = labels{
	Rate: "Responses per second", Took: "Latency",
	Gap: "Gaps of over a second without a response", NoGap: "There was never more than a second without a response.",
	Dots: "Blue dots succeeded, brown squares failed, and red crosses at the top got no response.",
}

var holdLabels = labels{
	Rate: "Holds per second, by end time", Took: "Hold time",
	Gap: "Gaps of over a second without a holder", NoGap: "There was never more than a second without a holder.",
	Dots: "Each dot is a hold.",
}

// Write renders the page.
func (p Page) Write(w io.Writer) error {
	first, last := p.span()
	p.clamp(last)
	d := drawing{Page: p, Time: timeAxis(p.end), Labels: operationLabels}
	if p.Holds {
		d.Labels = holdLabels
	}
	d.Gaps = p.gaps(first, last)
	d.Summary = p.summary(last)
	d.Kinds = p.Outcomes.kinds()
	d.rows()
	d.rate()
	d.latencies()
	d.intervals()
	d.tables()
	return page.Execute(w, &d)
}

// span returns when the first operation began and the last ended.
func (p *Page) span() (first, last int64) {
	for i := range p.History {
		o := &p.History[i]
		if i == 0 || o.Call < first {
			first = o.Call
		}
		last = max(last, o.Call, o.Return)
	}
	return first, last
}

// clamp sets the end of the plotted range, and clips terms and processes to it.
func (p *Page) clamp(last int64) {
	p.end = max(last, 1)
	for _, f := range p.Faults {
		p.end = max(p.end, f.End)
	}
	within := func(t int64) int64 { return min(max(t, 0), p.end) }
	var terms []Term
	for _, r := range p.Terms {
		if r.End > 0 && r.Begin < p.end {
			terms = append(terms, Term{r.Node, r.Number, within(r.Begin), within(r.End)})
		}
	}
	var processes []Process
	for _, l := range p.Processes {
		if l.End > 0 && l.Begin < p.end {
			processes = append(processes, Process{l.Node, within(l.Begin), within(l.Ready), within(l.End)})
		}
	}
	p.Terms, p.Processes = terms, processes
}

// responded reports whether the service responded to o.
func responded(o *history.Op) bool {
	return o.Status != history.Unknown && o.Code != history.Unavailable && o.Return > 0
}
