package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A chart shares the time axis and has its own vertical axis.
type chart struct {
	Ticks   []tick
	Bars    string // an SVG path
	Dots    []dots
	Summary string
}

// dots are all dots of one kind, as a single SVG path of zero-length lines.
type dots struct {
	Kind string // ok, fail or unknown
	Path string
}

// barsMax is the number of bars in the throughput chart.
const barsMax = 200

func (d *drawing) rate() {
	var counts [barsMax]int
	total := 0
	for i := range d.History {
		if o := &d.History[i]; responded(o) {
			counts[min(barsMax-1, int(float64(o.Return)/float64(d.end)*barsMax))]++
			total++
		}
	}
	perSecond := barsMax / d.Time.Last
	most := float64(slices.Max(counts[:])) * perSecond
	top, ticks := linear(most)
	d.Rate.Ticks = ticks
	var path strings.Builder
	for i, n := range counts {
		if n > 0 {
			fmt.Fprintf(&path, "M%g %gh%gV%gh-%gz",
				width/barsMax*float64(i), height, width/barsMax, height*(1-float64(n)*perSecond/top), width/barsMax)
		}
	}
	d.Rate.Bars = path.String()
	d.Rate.Summary = fmt.Sprintf("%s per second on average, %s at most",
		grouped(int(float64(total)/d.Time.Last+.5)), grouped(int(most+.5)))
}

// dotsMax limits the operations that are plotted. Larger histories are sampled.
const dotsMax = 6000

func (d *drawing) latencies() {
	d.Latency.Ticks = logarithmic()
	each := 1 + len(d.History)/dotsMax
	paths := make(map[string]*strings.Builder)
	var took []int64
	unknown := 0
	for i := range d.History {
		o := &d.History[i]
		y := 0.0
		if o.Status == history.Unknown {
			unknown++
		} else {
			took = append(took, o.Return-o.Call)
			y = latencyAt(o.Return - o.Call)
		}
		if i%each != 0 && o.Status != history.Unknown {
			continue
		}
		kind := string(o.Status)
		if paths[kind] == nil {
			paths[kind] = new(strings.Builder)
		}
		shape := "h0"
		if o.Status == history.Unknown {
			shape = "m-3 -3l6 6m0 -6l-6 6"
		}
		fmt.Fprintf(paths[kind], "M%.1f %.1f%s", d.Time.at(o.Call), y, shape)
	}
	for _, kind := range slices.Sorted(maps.Keys(paths)) {
		d.Latency.Dots = append(d.Latency.Dots, dots{kind, paths[kind].String()})
	}
	slices.Sort(took)
	if n := len(took); n > 0 {
		d.Latency.Summary = fmt.Sprintf("median %s, 99th percentile %s, maximum %s",
			formatDuration(took[n/2]), formatDuration(took[n*99/100]), formatDuration(took[n-1]))
	}
	if unknown > 0 && !d.Holds {
		d.Latency.Summary += fmt.Sprintf("; %s got no response", Plural(unknown, "operation", "operations"))
	}
}

// An interval is a row of the charts' data table. It covers the time between two ticks.
type interval struct {
	From, To        string
	Answers         int
	PerSecond       float64
	Unknown         int
	Median, Slowest string
}

func (d *drawing) intervals() {
	n := max(1, int(math.Ceil(d.Time.Last/d.Time.Step-.05))) // a short remainder joins the last interval
	all := make([]interval, n)
	took := make([][]int64, n)
	at := func(ns int64) int { return min(n-1, int(seconds(ns)/d.Time.Step)) }
	for i := range d.History {
		o := &d.History[i]
		switch {
		case responded(o):
			all[at(o.Return)].Answers++
			took[at(o.Return)] = append(took[at(o.Return)], o.Return-o.Call)
		case o.Status == history.Unknown:
			all[at(o.Call)].Unknown++
		}
	}
	for i := range all {
		from := d.Time.Step * float64(i)
		to := from + d.Time.Step
		if i == n-1 {
			to = d.Time.Last
		}
		s := &all[i]
		s.From = fmt.Sprintf("%.0f", from)
		s.To = fmt.Sprintf("%.0f", to)
		s.PerSecond = float64(s.Answers) / (to - from)
		slices.Sort(took[i])
		if len(took[i]) > 0 {
			s.Median, s.Slowest = formatDuration(took[i][len(took[i])/2]), formatDuration(took[i][len(took[i])-1])
		}
	}
	d.Intervals = all
}
