// Package report renders a client history, the service's leaders and the injected faults as a
// self-contained HTML page.
package report

import (
	"io"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A Fault is an injected fault. All times in a Page are nanoseconds on its history's clock.
type Fault struct {
	Name   string
	Target string
	Begin  int64
	End    int64
	Impact string // what it has cost the clients, if the test bed measures that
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
	Title   string
	Service string // such as "lockd"
	Clients int    // concurrent clients; 0 counts those in the history
	Verdict verdict.Verdict
	// Linearizability is the verdict of that check alone, or "" if it did not run.
	Linearizability verdict.Verdict
	Note            string // shown under the verdict
	Facts           []string
	Checked         []string          // the properties that the verdict covers
	NotChecked      []string          // others, and why
	NotTried        []string          // what the run could not test, and why
	Glossary        map[string]string // further terms, such as the names of faults
	Findings        []string
	Evidence        map[string][]int // by finding, the IDs of the operations that it names
	Figures         []Figure
	Outcomes        Outcomes
	History         history.History
	// Holds means that History contains hold intervals instead of operations.
	Holds     bool
	Faults    []Fault
	Terms     []Term
	Processes []Process
	// A fleet has Replicas instead of Processes. Each runs once, so its absence is no downtime.
	Replicas []Process
	Clusters []Cluster

	origin int64 // the time that is plotted as 0
	end    int64 // end of the plotted range
}

// A drawing is the template's data.
type drawing struct {
	Page
	Summary    string
	Violations []violation
	Timed      bool // the history is long enough for a time axis
	Measured   bool // it also has enough operations for rates and latencies
	Kinds      []kindOutcomes
	Gaps       []gap
	Time       axis
	Rows       []row
	Rate       chart
	Latency    chart
	Intervals  []interval // the charts as a table
	FaultRows  []faultRow
	TermRows   []termRow
	Labels     labels
}

// labels are the strings that depend on Page.Holds.
type labels struct{ Rate, Took, Gap, NoGap, Dots string }

var operationLabels = labels{
	Rate: "Responses per second", Took: "Latency",
	Gap: "Gaps of over a second without a response", NoGap: "There was never more than a second without a response.",
	Dots: "Blue dots succeeded, brown squares were refused, and red crosses at the top got no response.",
}

var holdLabels = labels{
	Rate: "Holds per second, by end time", Took: "Hold time",
	Gap: "Gaps of over a second without a holder", NoGap: "There was never more than a second without a holder.",
	Dots: "Each dot is a hold.",
}

// Write renders the page.
func (p Page) Write(w io.Writer) error {
	p.rebase()
	first, last := p.span()
	p.clamp(last)
	d := drawing{Page: p, Time: timeAxis(p.end), Labels: operationLabels}
	if p.Holds {
		d.Labels = holdLabels
	}
	d.Gaps = p.gaps(first, last)
	d.Summary = p.summary(last)
	d.Kinds = p.Outcomes.kinds()
	d.Timed = last >= timedMin
	d.Measured = d.Timed && len(p.History) >= measuredMin
	d.Violations = p.violations()
	d.rows()
	d.rate()
	d.latencies()
	d.intervals()
	d.tables()
	return page.Execute(w, &d)
}

// timedMin is the shortest history whose times are taken for real. In a shorter one, they probably
// only number the events.
const timedMin = int64(time.Millisecond)

// measuredMin is the fewest operations whose rates and percentiles mean anything.
const measuredMin = 20

// rebase moves the first call or fault to 0 if the clock began long before it, as Unix time did. A
// fleet's clock begins with the run.
func (p *Page) rebase() {
	first, _ := p.span()
	for i, f := range p.Faults {
		if f.Begin < first || i == 0 && len(p.History) == 0 {
			first = f.Begin
		}
	}
	if first >= 0 && first < int64(time.Minute) || len(p.Replicas) > 0 {
		return
	}
	p.origin = first - 1 // a Return of 0 means none
	p.History = slices.Clone(p.History)
	for i := range p.History {
		o := &p.History[i]
		o.Call -= p.origin
		if o.Return != 0 {
			o.Return -= p.origin
		}
	}
	p.Faults = slices.Clone(p.Faults)
	for i, f := range p.Faults {
		p.Faults[i] = Fault{f.Name, f.Target, f.Begin - p.origin, f.End - p.origin, f.Impact}
	}
	p.Terms = slices.Clone(p.Terms)
	for i, t := range p.Terms {
		p.Terms[i] = Term{t.Node, t.Number, t.Begin - p.origin, t.End - p.origin}
	}
	p.Processes = slices.Clone(p.Processes)
	for i, l := range p.Processes {
		p.Processes[i] = Process{l.Node, l.Begin - p.origin, l.Ready - p.origin, l.End - p.origin}
	}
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

func granted(o *history.Op) bool { return o.Kind == history.Acquire && o.Status == history.OK }

// HoldsOf converts holds to the History of a Page with Holds. Their IDs count from 1.
func HoldsOf(holds []history.Hold) (h history.History) {
	for i, l := range holds {
		h = append(h, history.Op{
			ID: i + 1, Client: l.Client, Kind: history.Acquire, Call: l.From, Return: l.To, Status: history.OK,
			Name: l.Name, Tokens: []uint64{l.Token},
		})
	}
	return h
}
