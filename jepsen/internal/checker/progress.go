package checker

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A run may end with a third of its time without a grant, within these bounds.
const (
	idleAllowedMin = 5 * time.Second  // a busy host, or an election
	idleAllowedMax = 30 * time.Second // so that a long run does not excuse a long outage
	// idleAllowedTTLs overrides the bounds: workloads sleep past a TTL, and crash while they hold.
	idleAllowedTTLs = 3
)

// runOpsMin is the size from which a history is taken for the record of a run. A smaller one can
// be an example, whose times are arbitrary.
const runOpsMin = 100

// runUnansweredMin unanswered acquires or opens also mark a run, which a dead service keeps small.
const runUnansweredMin = 10

// Progress is the evidence that a run has tested something. A service that grants nothing violates
// nothing. Times are on the history's clock.
type Progress struct {
	Grants     int
	Began, End int64         // clients wanted locks during this time
	LastUse    int64         // when a lock was last granted, or released by its holder
	TTL        time.Duration // the longest one
	Silent     bool          // the service did not respond to the final check
}

// ProgressOf returns the progress in a history. A history does not say until when its clients
// wanted locks, so End is its last unsuccessful call. A caller that knows better sets End.
func ProgressOf(h history.History) (p Progress) {
	unanswered := 0
	for i := range h {
		o := &h[i]
		if i == 0 || o.Call < p.Began {
			p.Began = o.Call
		}
		p.TTL = max(p.TTL, time.Duration(o.TTL))
		switch {
		case o.Status == history.OK && o.Kind == history.Acquire:
			p.Grants++
			p.LastUse = max(p.LastUse, o.Return)
		case o.Status == history.OK && o.Kind == history.Release:
			p.LastUse = max(p.LastUse, o.Return)
		case o.Status != history.OK && (o.Kind == history.Acquire || o.Kind == history.Open):
			p.End = max(p.End, o.Call, o.Return)
			if o.Status == history.Unknown {
				unanswered++
			}
		}
	}
	if len(h) < runOpsMin && unanswered < runUnansweredMin {
		p.End = 0
	}
	return p
}

// Missing says why a run without a violation is undecided. It returns "" if the run may pass.
func (p Progress) Missing() string {
	if p.Grants == 0 {
		return "No lock was ever granted, so nothing was tested."
	}
	length, idle := time.Duration(p.End-p.Began), time.Duration(p.End-p.LastUse)
	allowed := max(min(length/3, idleAllowedMax), idleAllowedMin, idleAllowedTTLs*p.TTL)
	if length >= idleAllowedMin {
		allowed = min(allowed, length/4*3) // a long TTL does not excuse the whole run
	}
	if idle <= allowed {
		if p.Silent {
			return "The service did not list its locks for the final check: it is down, too slow, or forbids that."
		}
		return ""
	}
	return fmt.Sprintf("No lock was granted in the last %.1f s of %.1f s, so the end of the run tested nothing.",
		idle.Seconds(), length.Seconds())
}
