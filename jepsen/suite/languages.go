//go:build linux

package suite

import (
	"regexp"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// languageFigures measure how much a trace has tested one client in another language.
type languageFigures struct {
	by                                       string
	holds, losses, pauses, partitions, kills int
}

// languagesOf returns the figures of the Python and JavaScript clients that a pattern selects.
func languagesOf(trace *history.Trace, pattern string) (all []languageFigures) {
	for _, by := range []string{"Python, threads", "Python, asyncio", "JavaScript"} {
		if !regexp.MustCompile(pattern).MatchString(by) {
			continue
		}
		f, events := languageFigures{by: by}, make(map[history.EventKind]int)
		for _, t := range trace.Attempts {
			if t.By == by && t.From > 0 {
				f.holds++
			}
			if t.By == by && t.Lost {
				f.losses++
			}
		}
		for _, e := range trace.Events {
			if e.By == by {
				events[e.Kind]++
			}
		}
		f.pauses, f.partitions, f.kills = events[history.Paused], events[history.Partitioned], events[history.Killed]
		all = append(all, f)
	}
	return all
}

// judge reports the figures, and doubts a run of this length in which the client got hardly any
// lock. The minimum is low, because faults and a slow host leave little time.
func (f languageFigures) judge(r *Run, lasts time.Duration) {
	r.Fact("%s: %d holds, %d losses; %d pauses, %d partitions, %d kills",
		f.by, f.holds, f.losses, f.pauses, f.partitions, f.kills)
	if want := int(lasts / (45 * time.Second)); f.holds < want {
		r.Doubt("this run tested too little: %s had %d holds, want at least %d", f.by, f.holds, want)
	}
}
