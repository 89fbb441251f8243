//go:build linux

package suite

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// quietNames are the locks that caching clients use most, and other clients now and then.
const quietNames = "q1,q2,q3,r/q4,r/q5"

// cachingFigures measure how much a trace has tested cached locks.
type cachingFigures struct {
	holds, local, shared, recalls, pauses, kills int
	// next counts the holds that directly follow another client's local hold, by protocol.
	next map[string]int
}

func cachingOf(trace *history.Trace) cachingFigures {
	f := cachingFigures{next: make(map[string]int)}
	last := make(map[string]history.Attempt)
	for _, t := range slices.SortedFunc(slices.Values(trace.Attempts), func(a, b history.Attempt) int {
		return cmp.Compare(a.From, b.From)
	}) {
		f.recalls += t.Recalls
		if t.From == 0 {
			continue
		}
		f.holds++
		if t.Local {
			f.local++
		}
		if t.Local && t.Shared {
			f.shared++
		}
		if before := last[t.Name]; before.Local && before.Client != t.Client {
			f.next[strings.TrimSuffix(strings.Fields(t.By)[0], ",")]++
		}
		last[t.Name] = t
	}
	for _, e := range trace.Events {
		if !strings.Contains(e.By, "cached") {
			continue
		}
		if e.Kind == history.Paused {
			f.pauses++
		} else if e.Kind == history.Killed {
			f.kills++
		}
	}
	return f
}

func (f cachingFigures) String() string {
	return fmt.Sprintf("%d of %d holds were local, %d of them shared; %d recalls; "+
		"caching processes: %d paused, %d killed; holders after a local hold: %s",
		f.local, f.holds, f.shared, f.recalls, f.pauses, f.kills,
		strings.Trim(strings.TrimPrefix(fmt.Sprint(f.next), "map"), "[]"))
}

// judgeCaching reports how much a trace of this length has tested cached locks, and doubts one in
// which clients hardly cached anything. The minimums are low, because faults and a slow host leave
// little time.
func judgeCaching(r *Run, trace *history.Trace, lasts time.Duration) {
	f := cachingOf(trace)
	r.Fact("%v", f)
	if local, recalls := int(lasts/time.Second), 1+int(lasts/(30*time.Second)); f.local < local || f.recalls < recalls {
		r.Doubt("this run tested too little: %d local holds and %d recalls, want at least %d and %d",
			f.local, f.recalls, local, recalls)
	}
}
