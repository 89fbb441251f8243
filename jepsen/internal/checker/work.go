package checker

import (
	"fmt"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
)

// WorkResult is the result of LockOutlastsWork.
type WorkResult struct {
	Verdict  verdict.Verdict
	Findings []Finding

	// AfterLoss and AfterClose count the works that were told to stop, and whose locks the service
	// kept until they returned. Expired counts those whose sessions it might have expired.
	AfterLoss, AfterClose, Expired int
	// AfterGrace counts those whose clients released their locks after the grace period.
	AfterGrace int
}

// LockOutlastsWork checks that one client library frees no lock while the work under it runs, but
// does afterwards. A grant that is gone before its session can have expired was freed by its
// client, with a release or by closing the session. It may do that under the work, and must, only
// once the work has seen its loss and the grace period has passed.
//
// The verdict is Undecided unless a lock has outlasted a close and, if there were outages, a lease.
func LockOutlastsWork(works []history.Work, outages bool) (r WorkResult) {
	for _, w := range works {
		what := fmt.Sprintf("%s: the lock of the %s with token %d", w.By, w.Form, w.Token)
		switch {
		case w.Overstayed:
			r.Findings = append(r.Findings, Finding{What: what + " was not released after the grace period"})
		case w.Seen != 0 && w.Gone >= w.Valid+history.GracePeriod && w.Gone < w.Expiry:
			if w.Held > w.Seen { // otherwise an outage has hidden the grace period
				r.AfterGrace++
			}
		case w.Gone != 0 && w.Gone < w.Expiry:
			r.Findings = append(r.Findings, Finding{What: fmt.Sprintf(
				"%s was freed by its client %s: it was gone %.1f s before the work returned, "+
					"and %.1f s before its session could expire",
				what, occasionOf(w), seconds(w.To-w.Gone), seconds(w.Expiry-w.Gone))})
		case w.Leaked:
			r.Findings = append(r.Findings, Finding{What: what + " was never released " + occasionOf(w)})
		case w.Gone != 0:
			r.Expired++
		case w.Stopped == 0 || w.Held < w.Stopped:
		case w.Lost:
			r.AfterLoss++
		default:
			r.AfterClose++
		}
	}
	switch {
	case len(r.Findings) > 0:
		r.Verdict = verdict.Violated
	case r.AfterClose > 0 && (r.AfterLoss+r.AfterGrace > 0 || !outages):
		r.Verdict = verdict.Pass
	default:
		r.Verdict = verdict.Undecided
	}
	return r
}

func occasionOf(w history.Work) string {
	if w.Lost {
		return "after its lease had ended"
	}
	return "although its lease had not ended"
}
