//go:build root

package suite_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
)

// localFigures measure how much a run of TestLocal has tested.
type localFigures struct {
	operations, searched, granted int
	faults                        map[string]int
	waits                         []time.Duration // see waitsForDead
}

func (l *localTrial) figures(got *checker.Linear) localFigures {
	f := localFigures{operations: len(l.history), searched: got.Ops, faults: make(map[string]int), waits: l.waitsForDead()}
	for i := range l.history {
		if o := &l.history[i]; o.Kind == history.Acquire && o.Status == history.OK {
			f.granted++
		}
	}
	for _, fault := range l.faults {
		f.faults[fault.Name]++
	}
	return f
}

func (f *localFigures) add(more *localFigures) {
	f.operations += more.operations
	f.searched += more.searched
	f.granted += more.granted
	f.waits = append(f.waits, more.waits...)
	if f.faults == nil {
		f.faults = make(map[string]int)
	}
	for name, n := range more.faults {
		f.faults[name] += n
	}
}

func (f *localFigures) list() []report.Figure {
	return []report.Figure{
		{What: "operations", Count: f.operations},
		{What: "of them on locks, and checked for linearizability", Count: f.searched},
		{What: "grants", Count: f.granted},
		{What: "processes killed", Count: f.faults[killed]},
		{What: "processes stopped for a while", Count: f.faults[stopped]},
		{What: "full disks", Count: f.faults[diskFull]},
	}
}

func (f *localFigures) String() string {
	text := fmt.Sprintf("%s, %d of them searched, %s; %s, %s, the disk full %s",
		report.Plural(f.operations, "operation", "operations"), f.searched, report.Plural(f.granted, "grant", "grants"),
		report.Plural(f.faults[killed], "kill", "kills"), report.Plural(f.faults[stopped], "pause", "pauses"),
		report.Plural(f.faults[diskFull], "time", "times"))
	n := len(f.waits)
	if n == 0 {
		return text
	}
	slices.Sort(f.waits)
	return fmt.Sprintf("%s; %s passed from killed processes to waiters (median %v, maximum %v)",
		text, report.Plural(n, "lock", "locks"), f.waits[n/2].Round(time.Millisecond), f.waits[n-1].Round(time.Millisecond))
}

// checkEnough fails a run that tested too little, regardless of its verdict.
func (f *localFigures) checkEnough(t *testing.T) {
	t.Helper()
	if f.faults[killed] < 100 || f.faults[stopped] < 100 || f.faults[diskFull] < 20 || f.searched < 50_000 {
		t.Errorf("this run tested too little: %v", f)
	}
}

// waitsForDead returns the delays between killing a process and granting its locks to waiters,
// ignoring those that overlap another fault.
func (l *localTrial) waitsForDead() (all []time.Duration) {
	killedAt, closed, released := make(map[uint64]int64), make(map[uint64]bool), make(map[uint64]bool)
	for _, o := range l.history {
		switch o.Kind {
		case history.Ended:
			killedAt[o.Session] = o.Call
		case history.Close:
			closed[o.Session] = true
		case history.Release:
			released[o.Grant] = true
		default: // the figures need no other operation
		}
	}
	for _, held := range l.history {
		if !grantsOne(&held) || held.Wants[0].Mode != history.Exclusive || closed[held.Session] || released[held.Grant] {
			continue
		}
		from, next := killedAt[held.Session], int64(math.MaxInt64)
		for _, o := range l.history {
			if grantsOne(&o) && o.Wants[0].Name == held.Wants[0].Name && o.Call < from && o.Return > from {
				next = min(next, o.Return)
			}
		}
		disturbed := slices.ContainsFunc(l.faults, func(f report.Fault) bool {
			return f.Name != killed && f.Begin < next && f.End > from
		})
		if next < math.MaxInt64 && !disturbed {
			all = append(all, time.Duration(next-from))
		}
	}
	return all
}

// grantsOne reports whether o is a successful acquire of a single lock.
func grantsOne(o *history.Op) bool {
	return o.Kind == history.Acquire && o.Status == history.OK && len(o.Wants) == 1
}
