package blackbox

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/workload"
)

// Reasons that callers tell apart.
const (
	// TwoHolders is the Reason of a violation in which two clients claimed the lock together.
	TwoHolders = "two holders"
	// LateWrite is the Reason of a pass in which an update was lost: the old holder had started it
	// after a successful check. Only fencing can rule that out.
	LateWrite = "late write"
)

// A Result is the outcome of a trial.
type Result struct {
	Fault    string          `json:"fault"`
	Seed     uint64          `json:"seed"`
	Verdict  verdict.Verdict `json:"verdict"`
	Reason   string          `json:"reason,omitempty"`
	Timeline []string        `json:"timeline,omitempty"` // the shortest history that shows the reason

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

// A conflict is a way in which a hold can collide with a later one.
type conflict struct {
	verdict verdict.Verdict
	reason  string
	applies func(old, next *hold) bool
	proof   func(old, next *hold) []event // what the timeline shows, besides acquires and faults
}

// conflicts returns all conflicts, the worst first.
func conflicts(tally workload.Tally, ttl time.Duration, undisturbed bool) []conflict {
	endsEarly := func(old, next *hold) bool {
		// A lock without renewal ends after a TTL, and its client may give up a little earlier.
		early := old.called + ttl*3/4
		displaced := next.acquired() < early && old.activeAt(next.acquired())
		gaveUp := (old.ending == denied || old.ending == exited) && old.ended < early
		return undisturbed && !old.paused && (displaced || gaveUp)
	}
	return []conflict{
		{verdict.Violated, TwoHolders, func(old, next *hold) bool {
			return old.claim().Overlaps(next.claim())
		}, proveOverlap},
		{verdict.Violated, "token out of order", tokenFalls, proveEnd},
		{verdict.Violated, "lock lost without a cause", func(old, next *hold) bool {
			return old.ending != exited && endsEarly(old, next)
		}, proveEnd},
		// An exit can be how a client reports such a loss, or a crash that rightly freed the lock.
		{verdict.Undecided, "a holder exited without a cause", endsEarly, proveEnd},
		{verdict.Pass, LateWrite, func(old, next *hold) bool {
			return tally.TwinLost() > 0 && next.acquired() < old.wrote
		}, proveLateWrite},
	}
}

func tokenFalls(old, next *hold) bool {
	return old.claim().Outranks(next.claim())
}

// judge fills in the result. undisturbed means that no fault touched the service or its network.
func (r *record) judge(result *Result, tally workload.Tally, ttl time.Duration, undisturbed bool) {
	// An acquire whose first check failed claimed nothing: its response might just have been late.
	holds := slices.DeleteFunc(slices.Clone(r.holds), func(held *hold) bool { return held.confirmed() == 0 })
	result.Updates = tally.Written
	result.Lost = tally.TwinLost()
	result.GapMillis = r.longestGap().Milliseconds()
	disordered, _ := closestPair(holds, tokenFalls)
	result.Fenced = tally.Lost() == 0 && disordered == nil &&
		!slices.ContainsFunc(holds, func(held *hold) bool { return !held.hasToken })
	result.countLosses(holds)

	result.Verdict = verdict.Pass
	if r.unready > 0 {
		result.Reason = fmt.Sprintf("server %d did not recover", r.unready)
	}
	for _, c := range conflicts(tally, ttl, undisturbed) {
		if old, next := closestPair(holds, c.applies); old != nil {
			result.Verdict = c.verdict
			result.Reason = c.reason
			result.Timeline = r.timeline(old, next, c.proof(old, next))
			break
		}
	}
	if r.doubt != "" {
		result.worsen(verdict.Undecided, r.doubt)
	}
	if r.stalled {
		result.worsen(verdict.Stalled, fmt.Sprintf("no holder for %v after the fault", StallTimeout))
	}
}

// worsen replaces the verdict, if v is worse.
func (r *Result) worsen(v verdict.Verdict, reason string) {
	if verdict.Worst(r.Verdict, v) != r.Verdict {
		r.Verdict = v
		r.Reason = reason
		r.Timeline = nil
	}
}

// closestPair returns the two holds that match and began closest together, or nil.
func closestPair(holds []*hold, match func(old, next *hold) bool) (old, next *hold) {
	for i, a := range holds {
		for _, b := range holds[i+1:] {
			if match(a, b) && (old == nil || b.acquired()-a.acquired() < next.acquired()-old.acquired()) {
				old, next = a, b
			}
		}
	}
	return old, next
}

func (r *Result) countLosses(holds []*hold) {
	for i, old := range holds {
		displaced := i+1 < len(holds) && old.activeAt(holds[i+1].acquired())
		switch {
		case displaced && old.lost():
			r.LateMillis = max(r.LateMillis, (old.ended - holds[i+1].acquired()).Milliseconds())
		case displaced:
			r.Unaware++
		case old.lost():
			r.Notified++
		default:
			continue
		}
		r.Losses++
	}
}
