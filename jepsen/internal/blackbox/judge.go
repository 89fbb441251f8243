package blackbox

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/workload"
)

// A Verdict is the worst thing that a trial saw.
type Verdict string

// The verdicts.
const (
	// Broken means two holders, a token that did not increase, or a lock lost without a cause.
	Broken Verdict = "broken"
	// Stalled means that the lock did not change hands twice within StallTimeout after the fault.
	Stalled Verdict = "stalled"
	// LateWrite means that an update was lost although no two clients claimed the lock: the old
	// holder had started it after a successful check. Only fencing can rule that out.
	LateWrite Verdict = "late write"
	Held      Verdict = "held"
	NotRun    Verdict = "not run"
)

// TwoHolders is the Reason if two clients claimed the lock at the same time.
const TwoHolders = "two holders"

// Verdicts returns all verdicts, the worst first.
func Verdicts() []Verdict { return []Verdict{Broken, Stalled, LateWrite, Held, NotRun} }

// A Result is the outcome of a trial.
type Result struct {
	Fault    string   `json:"fault"`
	Seed     uint64   `json:"seed"`
	Verdict  Verdict  `json:"verdict"`
	Reason   string   `json:"reason,omitempty"`
	Timeline []string `json:"timeline,omitempty"` // the shortest history that shows the reason

	Updates int `json:"updates,omitempty"`
	Lost    int `json:"lost,omitempty"`
	// Fenced reports that all holds had increasing tokens, and that a copy of the counter that
	// checked them lost no update.
	Fenced    bool  `json:"fenced,omitempty"`
	GapMillis int64 `json:"gap_ms,omitempty"` // the longest time without a holder at work

	Losses   int `json:"losses,omitempty"`   // holds that ended against their client's will
	Notified int `json:"notified,omitempty"` // those whose client knew before its successor started
	Unaware  int `json:"unaware,omitempty"`  // those whose client finished its job without knowing
	// LateMillis is the longest time from a successor's start until its predecessor was notified.
	LateMillis int64 `json:"late_ms,omitempty"`
}

// Notice says whether old holders were notified before their successors started.
func (r Result) Notice() string {
	var parts []string
	if r.Notified > 0 {
		parts = append(parts, fmt.Sprint(r.Notified, " in time"))
	}
	if late := r.Losses - r.Notified - r.Unaware; late > 0 {
		parts = append(parts, fmt.Sprintf("%d late (by up to %.2f s)", late, float64(r.LateMillis)/1000))
	}
	if r.Unaware > 0 {
		parts = append(parts, fmt.Sprint(r.Unaware, " never"))
	}
	return cmp.Or(strings.Join(parts, ", "), "no loss")
}

// A violation is a way in which a hold can conflict with a later one.
type violation struct {
	verdict Verdict
	reason  string
	applies func(old, next *hold) bool
	proof   func(old, next *hold) []event // what the timeline shows, besides acquires and faults
}

func (h *history) violations(tally workload.Tally, ttl time.Duration, undisturbed bool) []violation {
	return []violation{
		{Broken, TwoHolders, func(old, next *hold) bool { return old.claim().Overlaps(next.claim()) }, proveOverlap},
		{Broken, "token out of order", tokenFalls, proveEnd},
		// A lock without renewal ends after a TTL, and its client may give up a little earlier.
		{Broken, "lock lost without a cause", func(old, next *hold) bool {
			early := old.called + ttl*3/4
			displaced := next.acquired < early && old.activeAt(next.acquired)
			return undisturbed && !old.paused && (displaced || old.lost && !old.unsure && old.ended < early)
		}, proveEnd},
		{LateWrite, "an update outlasted its lock", func(old, next *hold) bool {
			return tally.TwinLost() > 0 && next.acquired < old.wrote
		}, proveLateWrite},
	}
}

func tokenFalls(old, next *hold) bool {
	return old.claim().Outranks(next.claim())
}

// judge fills in the result. undisturbed means that no fault touched the service or its network.
func (h *history) judge(r *Result, tally workload.Tally, ttl time.Duration, undisturbed bool) {
	// An acquire whose first check failed claimed nothing: its response might just have been late.
	holds := slices.DeleteFunc(slices.Clone(h.holds), func(held *hold) bool { return held.confirmed == 0 })
	r.Updates = tally.Written
	r.Lost = tally.TwinLost()
	r.GapMillis = h.longestGap().Milliseconds()
	disordered, _ := closestPair(holds, tokenFalls)
	r.Fenced = tally.Lost() == 0 && disordered == nil &&
		!slices.ContainsFunc(holds, func(held *hold) bool { return !held.hasToken })
	r.countLosses(holds)

	r.Verdict = Held
	if h.unready > 0 {
		r.Reason = fmt.Sprintf("server %d did not recover", h.unready)
	}
	for _, v := range h.violations(tally, ttl, undisturbed) {
		if old, next := closestPair(holds, v.applies); old != nil {
			r.Verdict = v.verdict
			r.Reason = v.reason
			r.Timeline = h.timeline(old, next, v.proof(old, next))
			break
		}
	}
	if h.stalled && r.Verdict != Broken {
		r.Verdict = Stalled
		r.Reason = fmt.Sprintf("no holder for %v after the fault", StallTimeout)
		r.Timeline = nil
	}
}

// closestPair returns the two holds that match and began closest together, or nil.
func closestPair(holds []*hold, match func(old, next *hold) bool) (old, next *hold) {
	for i, a := range holds {
		for _, b := range holds[i+1:] {
			if match(a, b) && (old == nil || b.acquired-a.acquired < next.acquired-old.acquired) {
				old, next = a, b
			}
		}
	}
	return old, next
}

func (r *Result) countLosses(holds []*hold) {
	for i, old := range holds {
		displaced := i+1 < len(holds) && old.activeAt(holds[i+1].acquired)
		switch {
		case displaced && old.lost:
			r.LateMillis = max(r.LateMillis, (old.ended - holds[i+1].acquired).Milliseconds())
		case displaced:
			r.Unaware++
		case old.lost:
			r.Notified++
		default:
			continue
		}
		r.Losses++
	}
}
