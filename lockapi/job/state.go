package job

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// overrunMax is how long a client gets to end a run at its time limit, and to report that.
const overrunMax = time.Minute

// List returns the jobs that a query selects, those that need attention first, and otherwise sorted
// by name. It calls inspect for each page, and returns its first error. It is for servers and
// tools: applications use Client.Jobs.
func List(
	ctx context.Context, inspect func(context.Context, backend.Query) (backend.View, error), q backend.Query,
) (all []Job, err error) {
	q.Jobs, q.Limit = true, backend.PageMax
	for more := true; more; {
		page, err := inspect(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, v := range page.Jobs {
			all, q.After = append(all, FromView(v, api.Stamp{Wall: page.Clock, At: page.At}, q.Name != "")), v.Name
		}
		more = page.More && len(page.Jobs) > 0
	}
	rank := map[bool]int{false: 1}
	slices.SortStableFunc(all, func(a, b Job) int { return cmp.Compare(rank[a.NeedsAttention], rank[b.NeedsAttention]) })
	return all, nil
}

func wallTime(t api.Stamp) time.Time { return time.Unix(0, int64(t.Wall)).UTC() }

// FromView returns a job's state at the moment when it was read. Like List, it is for servers.
func FromView(v api.JobView, now api.Stamp, withOutput bool) Job {
	j := Job{
		Name: v.Name, Lock: v.Lock, Now: wallTime(now), Every: time.Duration(v.Every), Expect: time.Duration(v.Expect),
		Failures: int(v.Failures), Runs: make([]Run, len(v.Runs)),
	}
	var took []time.Duration
	for i, r := range v.Runs {
		run := &j.Runs[len(v.Runs)-1-i]
		*run = runOf(r, now)
		if !withOutput {
			run.Output = ""
		}
		if r.Succeeded() {
			j.LastSuccess, took = run, append(took, run.Took)
		}
	}
	slices.Sort(took)
	if len(took) > 0 {
		j.Usually = took[len(took)/2]
	}
	if allowed, since := v.LateAfter(), v.Since; allowed > 0 {
		if last := v.Last((*api.Run).Succeeded); last != nil {
			since = last.Ended
		}
		j.Deadline = j.Now.Add(time.Duration(allowed - now.Sub(since)))
	}
	for i := range v.LockNow.Holders {
		h := &v.LockNow.Holders[i]
		if n, ok := admin.NoteOf(h); ok && h.Session == api.ReservedSession {
			j.Pause = (&Pause{By: n.Holder(), Why: n.Why()})
			if h.Ends() {
				j.Pause.Until = j.Now.Add(time.Duration(h.Expires))
			}
		}
	}
	j.State = j.state()
	j.NeedsAttention = j.State == StateHung || j.Late() || j.State == StateFailed && !j.failedByHand()
	return j
}

func runOf(r *api.Run, now api.Stamp) Run {
	run := Run{
		Token: uint64(r.Token), End: End{r.Result, int(r.Code), r.Output}, Started: wallTime(r.Started),
		Ended: wallTime(r.Ended), Took: time.Duration(r.Took), Host: r.Host, User: r.User, Why: r.Why, Manual: r.Manual,
		Scheduled: r.Scheduled, MaxRun: time.Duration(r.MaxRun), Overlaps: int(r.Overlaps),
	}
	if r.Running() {
		run.Ended, run.Took = time.Time{}, time.Duration(now.Sub(r.Started))
	}
	return run
}

func (j *Job) state() State {
	running := j.Running() != nil
	switch {
	case j.hung() != nil:
		return StateHung
	case j.Failures > 0 && (!running || !j.Deadline.IsZero()):
		return StateFailed
	case j.Late() && len(j.Runs) > 0:
		return StateLate
	case j.Pause != nil && !running:
		return StatePaused
	case running:
		return StateRunning
	case len(j.Runs) == 0:
		return StateNeverRan
	}
	return StateOK
}

// hung returns a run that has made a tick skip or has outlasted its time limit, or nil.
func (j *Job) hung() *Run {
	for i := range j.Runs {
		if r := &j.Runs[i]; r.Result == Running && (r.Overlaps > 0 || r.MaxRun > 0 && r.Took > r.MaxRun+overrunMax) {
			return r
		}
	}
	return nil
}

// failedByHand reports whether the job has no deadline, and people saw all of its recent failures.
func (j *Job) failedByHand() bool {
	return j.Deadline.IsZero() && !slices.ContainsFunc(j.Runs, func(r Run) bool {
		return !r.Manual && r.Result != OK && (j.LastSuccess == nil || r.Ended.After(j.LastSuccess.Ended))
	})
}
