package checker

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// revivalTime is enough for a client that can use its session to renew it, and to revive a grant.
const revivalTime = int64(2 * time.Second)

// WorkResult is the result of LockOutlastsWork.
type WorkResult struct {
	Verdict  verdict.Verdict
	Findings []Finding

	// AfterLoss and AfterClose count the works that were told to stop, and whose locks the service
	// kept until they returned. Expired counts those whose sessions it might have expired.
	AfterLoss, AfterClose, Expired int
	// Resigned counts the leaders whose clients resigned for them after the grace period. Retained
	// counts the other works that kept their locks for longer than that after a loss.
	Resigned, Retained int
	// Revived counts the grants that became valid again. StayedLost counts the revoked ones that
	// did not, although their sessions survived and their events were withheld.
	Revived, StayedLost int
}

// LockOutlastsWork checks one client library's works:
//
//   - It frees no lock while the work under it runs, but does afterwards. A grant that is gone
//     before its session can have expired was freed by its client, with a release or by closing the
//     session. It may do that under the work, and must, only for a leader that was told to stop,
//     once the grace period has passed.
//   - No check passes after the service has freed the lock, unless an operator has revoked it.
//   - A grant that was revoked before any renewal could prove it is never revived. Nor is a job's
//     run, or the term of a leader that was told to stop.
//   - No function succeeds if a check has failed under it, or if its session has expired under it.
//
// The verdict is Undecided unless a lock has outlasted a close. With outages, it also takes a lock
// that has outlasted a lease, a revived grant, and a revoked one that has stayed lost.
func LockOutlastsWork(works []history.Work, outages bool) (r WorkResult) {
	for _, w := range works {
		if what := violationOf(&w); what != "" {
			r.Findings = append(r.Findings, Finding{
				What: fmt.Sprintf("%s: the lock of the %s with token %d %s", w.By, w.Form, w.Token, what),
			})
		} else {
			r.count(&w)
		}
	}
	switch {
	case len(r.Findings) > 0:
		r.Verdict = verdict.Violated
	case r.AfterClose == 0, outages && min(r.AfterLoss+r.Resigned, r.Revived, r.StayedLost) == 0:
		r.Verdict = verdict.Undecided
	default:
		r.Verdict = verdict.Pass
	}
	return r
}

// violationOf returns what is wrong with a work's lock, or "".
func violationOf(w *history.Work) string {
	isGone := w.Gone != 0 && (w.Revoked == 0 || w.Gone < w.Cut) // and not by the revoke
	switch {
	// The interruption came after Valid, so a renewal that proves anything was sent after Cut. No
	// node can have received it before Revoked.
	case w.IsRevived() && w.Revoked != 0 && w.Cut < w.Valid:
		return fmt.Sprintf("was revived after its revoke: a check passed %.1f s later", seconds(w.Passed-w.Revoked))
	case isGone && w.Passed > w.Gone:
		return fmt.Sprintf("passed a check %.1f s after the service had freed it", seconds(w.Passed-w.Gone))
	case w.IsRevived() && (w.IsLeader() || w.Form == "job"):
		return "was revived, although its work had been told to stop for good"
	case w.Succeeded && (w.Failed != 0 || isGone):
		return "was lost under its function, which the library reported as a success"
	case w.Overstayed:
		return "was not released after the grace period"
	case isGone && w.Gone < w.Expiry && !hasResigned(w):
		return fmt.Sprintf("was freed by its client %s: it was gone %.1f s before the work returned, "+
			"and %.1f s before its session could expire", occasionOf(w), seconds(w.To-w.Gone), seconds(w.Expiry-w.Gone))
	case w.Leaked:
		return "was never released " + occasionOf(w)
	}
	return ""
}

// hasResigned reports whether the client has freed a leader's lock after the grace period.
func hasResigned(w *history.Work) bool {
	return w.IsLeader() && w.Failed != 0 && w.Gone >= w.Valid+history.GracePeriod && w.Gone < w.Expiry
}

// count adds what a correct work has shown.
func (r *WorkResult) count(w *history.Work) {
	if w.IsRevived() {
		r.Revived++
	}
	if w.Failed != 0 && !w.IsLeader() && w.Held > w.Failed+history.GracePeriod {
		r.Retained++
	}
	switch {
	case w.Revoked != 0:
		if w.Cut < w.Valid && w.Failed != 0 && w.Unaware > max(w.Failed, w.Revoked)+revivalTime {
			r.StayedLost++
		}
	case hasResigned(w):
		if w.Held > w.Failed { // otherwise an outage has hidden the grace period
			r.Resigned++
		}
	case w.Gone != 0:
		r.Expired++
	case w.Stopped == 0 || w.Held < w.Stopped:
	case w.Lost:
		r.AfterLoss++
	default:
		r.AfterClose++
	}
}

func occasionOf(w *history.Work) string {
	if w.Lost {
		return "after its lease had ended"
	}
	return "although its lease had not ended"
}
