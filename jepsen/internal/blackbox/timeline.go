package blackbox

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

func proveOverlap(old, next *hold) []event {
	if old.confirmed() > next.confirmed() && next.ended > 0 {
		return []event{ends(next), stillHolds(old)}
	}
	return []event{stillHolds(old)}
}

func proveEnd(old, _ *hold) []event { return []event{ends(old)} }

func proveLateWrite(old, next *hold) []event {
	return []event{
		{old.confirmed(), fmt.Sprintf("client %d checks the lock, and starts an update", old.Client)},
		{old.wrote, fmt.Sprintf("client %d finishes its update, after client %d has started", old.Client, next.Client)},
	}
}

func stillHolds(h *hold) event {
	return event{h.confirmed(), fmt.Sprintf("client %d's check still succeeds", h.Client)}
}

func acquiring(h *hold) event {
	if h.hasToken {
		return event{h.acquired(), fmt.Sprintf("client %d acquires the lock, with token %d", h.Client, h.Token)}
	}
	return event{h.acquired(), fmt.Sprintf("client %d acquires the lock", h.Client)}
}

func ends(h *hold) event {
	var what string
	switch h.ending {
	case finished:
		what = "releases the lock"
	case denied, failed:
		what = "learns that it has lost the lock"
	case exited:
		what = "has exited"
	case killed:
		what = "is dead"
	}
	return event{h.ended, fmt.Sprintf("client %d %s", h.Client, what)}
}

// timeline returns a line for each event of two holds, with a bar for each hold that is active.
func (r *record) timeline(old, next *hold, proof []event) (lines []string) {
	events := append([]event{acquiring(old), acquiring(next)}, proof...)
	events = slices.DeleteFunc(events, func(e event) bool { return e.at == 0 })
	byTime := func(a, b event) int { return cmp.Compare(a.at, b.at) }
	last := slices.MaxFunc(events, byTime).at
	// A fault that began before the first acquire can still be the cause, so include the latest.
	after := slices.IndexFunc(append(slices.Clone(r.faults), event{at: last + 1}), func(e event) bool {
		return e.at > old.acquired()
	})
	if after > 0 && (after == len(r.faults) || r.faults[after].at > next.acquired()) {
		after--
	}
	for _, e := range r.faults[after:] {
		if e.at <= last {
			events = append(events, event{e.at, "-- " + e.text})
		}
	}
	slices.SortStableFunc(events, byTime)
	for _, e := range events {
		lines = append(lines, fmt.Sprintf("%5.2f s  %s %s  %s",
			(e.at-events[0].at).Seconds(), bar(old, e.at), bar(next, e.at), e.text))
	}
	return lines
}

func bar(h *hold, t time.Duration) string {
	if h.acquired() <= t && (h.activeAt(t) || h.ended == t) {
		return "█"
	}
	return " "
}
