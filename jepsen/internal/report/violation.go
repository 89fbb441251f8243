package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/jepsen/history"
)

const (
	// violationsShown is how many findings are open at first. Later ones often share their cause.
	violationsShown = 2
	// timelinesMax limits the timelines, because each one scans the history.
	timelinesMax = 50
	// labelWidthMin is the percentage of a lane that a bar needs for its label.
	labelWidthMin = 9
)

// A violation is a finding, with a timeline if it names operations.
type violation struct {
	Title string // the first sentence
	Text  string // the rest
	Lanes []lane

	at  int64 // the response of the first operation that it names
	end int64 // the last call or response of those operations
}

// A lane is one operation or fault on a timeline.
type lane struct {
	Text string
	Note string
	Bars []bar
}

// A bar is a period in a lane.
type bar struct {
	Class      string
	Text       string
	X, W       float64 // percentages of the lane
	begin, end int64
}

func (p *Page) violations() (all []violation) {
	for i, text := range p.Findings {
		var v violation
		v.Title, v.Text, _ = strings.Cut(text, ". ")
		if i < timelinesMax {
			p.drawTimeline(&v, p.Evidence[text])
		}
		all = append(all, v)
	}
	return all
}

// drawTimeline adds a lane for each of the operations, and for each fault during them.
func (p *Page) drawTimeline(v *violation, ids []int) {
	begin := int64(math.MaxInt64)
	for i := range p.History {
		if o := &p.History[i]; slices.Contains(ids, o.ID) {
			v.Lanes = append(v.Lanes, p.operationLane(o))
			begin = min(begin, o.Call)
			v.end = max(v.end, o.Call, o.Return)
			if o.ID == ids[0] {
				v.at = max(o.Call, o.Return)
			}
		}
	}
	for _, f := range p.Faults {
		if f.Begin < v.end && f.End > begin {
			v.Lanes = append(v.Lanes, lane{
				Text: "Fault: " + faultLabel(f.Name, f.Target),
				Note: p.instant(f.Begin) + " to " + p.instant(f.End),
				Bars: []bar{{Class: "fault", Text: "fault", begin: f.Begin, end: f.End}},
			})
		}
	}
	slices.SortStableFunc(v.Lanes, func(a, b lane) int { return cmp.Compare(a.Bars[0].begin, b.Bars[0].begin) })
	v.placeBars()
}

func (p *Page) holdLane(o *history.Op) lane {
	text := fmt.Sprintf("Client %d holds the lock", o.Client)
	if o.Name != "" {
		text += fmt.Sprintf(" %q", o.Name)
	}
	if len(o.Tokens) > 0 && o.Tokens[0] != 0 {
		text += fmt.Sprint(" with token ", o.Tokens[0])
	}
	return lane{
		Text: text + ".", Note: fmt.Sprintf("operation %d: %s to %s", o.ID, p.instant(o.Call), p.instant(o.Return)),
		Bars: []bar{{Class: "held", Text: "holds it", begin: o.Call, end: o.Return}},
	}
}

func (p *Page) operationLane(o *history.Op) lane {
	if p.Holds {
		return p.holdLane(o)
	}
	l := lane{
		Text: sentence(o), Note: fmt.Sprintf("operation %d: call at %s", o.ID, p.instant(o.Call)),
		Bars: []bar{{Class: "call", Text: string(o.Kind), begin: o.Call, end: o.End()}},
	}
	if o.Status != history.Unknown {
		l.Note += ", response at " + p.instant(o.Return)
	}
	if !granted(o) {
		return l
	}
	if until := p.heldUntil(o); until > o.Return {
		l.Bars = append(l.Bars, bar{Class: "held", Text: "holds it", begin: o.Return, end: until})
	}
	return l
}

// heldUntil returns the earliest time at which a grant might have ended. A bar that lasted until
// the release's response would show two holders at every handoff.
func (p *Page) heldUntil(acquire *history.Op) int64 {
	until := int64(math.MaxInt64)
	var ttl, renewed int64
	for i := range p.History {
		o := &p.History[i]
		if o.Session != acquire.Session || o.Kind == history.Inspect {
			continue
		}
		if o.Kind == history.Open {
			ttl = o.TTL
		}
		if mightEnd(o, acquire) {
			until = min(until, o.Call)
		}
		logged := o.At != nil && !o.Indeterminate() // even a refusal renews the session then
		if (o.Status == history.OK || logged) && o.IsCall() {
			renewed = max(renewed, o.Call)
		}
	}
	if ttl > 0 {
		return min(until, renewed+ttl)
	}
	return until
}

// mightEnd reports whether o, which is in the acquire's session, might have ended its grant.
func mightEnd(o, acquire *history.Op) bool {
	if o.Status == history.Fail && !o.Indeterminate() {
		return false
	}
	if o.Kind == history.Close || o.Kind == history.Ended {
		return true
	}
	releases := o.Kind == history.Release || o.Kind == history.Loss || o.Kind == history.Detach
	sameGrant := o.Grant == acquire.Grant || o.Grant == 0 || acquire.Grant == 0
	return releases && sameGrant && o.End() > acquire.Call
}

// placeBars spaces the events evenly. To scale, a call of a millisecond would vanish next to a hold
// of seconds. Bars that outlast the violation run to the edge.
func (v *violation) placeBars() {
	clip := func(t int64) int64 { return min(t, v.end+1) }
	events := []int64{v.end + 1}
	for _, l := range v.Lanes {
		for _, b := range l.Bars {
			events = append(events, b.begin, clip(b.end))
		}
	}
	slices.Sort(events)
	events = slices.Compact(events)
	at := func(t int64) float64 { return 100 * float64(slices.Index(events, clip(t))) / float64(len(events)-1) }
	for _, l := range v.Lanes {
		for i := range l.Bars {
			b := &l.Bars[i]
			b.X = at(b.begin)
			b.W = at(b.end) - b.X
			if b.W < labelWidthMin {
				b.Text = ""
			}
		}
	}
}

// instant formats a time as findings do: on the history's own clock, and to the microsecond.
func (p *Page) instant(ns int64) string {
	ns += p.origin
	if ns < timedMin {
		return fmt.Sprintf("%d ns", ns)
	}
	return fmt.Sprintf("%d.%06d s", ns/1e9, ns%1e9/1e3)
}

// sentence describes an operation and its outcome.
func sentence(o *history.Op) string {
	asked := fmt.Sprintf("Client %d %s", o.Client, request(o))
	switch {
	case o.Status == history.Unknown:
		return asked + ". There is " + meaning(string(o.Status)) + "."
	case o.Status == history.Fail:
		return asked + " (" + meaning(o.Code) + ")."
	case o.Kind == history.Acquire && len(o.Tokens) > 0:
		return asked + ", and gets it with token " + strings.Trim(fmt.Sprint(o.Tokens), "[]") + "."
	case o.Kind == history.Acquire:
		return asked + ", and gets it."
	case o.Kind == history.Inspect:
		return asked + ", and sees " + Plural(len(o.Holders), "holder", "holders") + "."
	case !o.IsCall():
		return asked + "."
	default:
		return asked + ", and succeeds."
	}
}

func request(o *history.Op) string {
	switch o.Kind {
	case history.Acquire:
		var wants []string
		for _, w := range o.Wants {
			wants = append(wants, wanted(w))
		}
		if o.Resumes() {
			return fmt.Sprintf("asks to resume stage %d of %q", o.Stage, o.Wants[0].Name)
		}
		return "asks for " + strings.Join(wants, " and ")
	case history.Inspect:
		return fmt.Sprintf("asks who holds %q", o.Name)
	case history.Store:
		return fmt.Sprintf("stores %q in the lock", o.Value)
	case history.Release, history.Extend:
		return fmt.Sprintf("asks to %s the lock", o.Kind)
	case history.Detach:
		return fmt.Sprintf("asks to detach the lock, as stage %d", o.Stage)
	case history.Lapse:
		return fmt.Sprintf("loses stage %d", o.Stage)
	case history.Finish:
		return fmt.Sprintf("asks to end the ticket of stage %d", o.Stage)
	case history.Kill:
		return "is killed"
	case history.Loss:
		return "loses the lock"
	case history.Ended:
		return "loses its session"
	default:
		return fmt.Sprintf("asks to %s its session", o.Kind)
	}
}

func wanted(w history.LockSpec) string {
	switch w.Mode {
	case history.Shared:
		return fmt.Sprintf("%q for reading", w.Name)
	case history.Permits:
		return fmt.Sprintf("%d of the %d permits of %q", w.Permits, w.Limit, w.Name)
	default:
		return fmt.Sprintf("%q exclusively", w.Name)
	}
}
